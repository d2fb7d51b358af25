package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

const (
	resendsPath = adminPath + "/resends"
	resendDisk  = `{"by":"ann","matchers":["alertname=Disk"]}`
	// resendReceivers continues testConfig.
	resendReceivers = `  - {name: ann, webhook_configs: [{url: "http://10.0.0.100:80/ann"}]}
  - {name: bob, webhook_configs: [{url: "http://10.0.0.100:80/bob"}]}
  - {name: leads, webhook_configs: [{url: "http://10.0.0.100:80/leads"}]}
`
)

// withNotifiedDisk runs test on a cluster with the given tocsin.yml, 10 s after the alert Disk has begun.
func withNotifiedDisk(t *testing.T, size int, tocsin string, test func(*testing.T, *testCluster)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, size, func(n *testNode) {
			n.writeConfig(t, testConfig+resendReceivers)
			n.writeBesideConfig(t, "tocsin.yml", tocsin)
		})
		tc.post(`{"alertname":"Disk","team":"db"}`, time.Now().Add(24*time.Hour))
		time.Sleep(10 * time.Second)
		test(t, tc)
	})
}

// wantResend requests a resend, and checks the outcomes, which have the form "receiver status detail".
func (n *testNode) wantResend(t *testing.T, body string, want ...string) {
	t.Helper()
	var out struct{ Results []model.ResendResult }
	if err := json.Unmarshal([]byte(n.mustDo(t, http.MethodPost, resendsPath, body)), &out); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range out.Results {
		got = append(got, r.Receiver+" "+r.Status+" "+r.Detail)
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Fatalf("outcomes of %s = %q, want %q", body, got, want)
	}
}

func (n *testNode) wantResendRefused(t *testing.T, body string, status int, texts ...string) {
	t.Helper()
	w := n.do(http.MethodPost, resendsPath, body)
	if w.Code != status || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(w.Body.String(), s) }) {
		t.Errorf("resend %s = %d %s, want %d with %q", body, w.Code, w.Body, status, texts)
	}
}

func (n *testNode) countAuditedResends(t *testing.T) int {
	t.Helper()
	return strings.Count(n.mustDo(t, http.MethodGet, adminPath+"/audit?consistent=true", ""), `"notification.resend"`)
}

// diskGroup is the ID of the group of the alert Disk.
var diskGroup = model.GroupID("team", `{}:{alertname="Disk"}`)

// wantResendButton checks whether the view of the group of Disk offers a resend. headers identify the caller.
func (n *testNode) wantResendButton(t *testing.T, want bool, headers ...string) {
	t.Helper()
	w := n.doRemote(http.MethodGet, "/group?id="+diskGroup, "", headers...)
	if got := strings.Contains(w.Body.String(), ">Send again<"); w.Code != http.StatusOK || got != want {
		t.Errorf("the group's view: status %d, has the button: %t; want 200 and %t", w.Code, got, want)
	}
}

// wantMessages checks all messages so far, which have the form "receiver: reason".
func (tc *testCluster) wantMessages(want ...string) {
	tc.t.Helper()
	var got []string
	for _, m := range tc.receiver.notifications() {
		got = append(got, m.Receiver+": "+m.Reason)
	}
	if !slices.Equal(got, want) {
		tc.t.Fatalf("messages = %q, want %q", got, want)
	}
}

const (
	teamFirst  = "team: first notification"
	teamResent = "team: sent again on request"
	teamEnded  = "team: all alerts resolved"
)

// One node sends a resend at once, and every node names who asked (I35).
func TestResendIsTheNextRepeat(t *testing.T) {
	withNotifiedDisk(t, 3, "", func(t *testing.T, tc *testCluster) {
		_, followers := tc.leader()
		asked := time.Now()
		followers[0].wantResend(t, resendDisk, "team sent")
		tc.wantMessages(teamFirst, teamResent)
		got := tc.receiver.notifications()
		if got[1].At.Sub(asked) > time.Second || got[1].ID == got[0].ID {
			t.Errorf("the resend came after %v with the ID %s, want it at once, with another ID than %s", got[1].At.Sub(asked), got[1].ID, got[0].ID)
		}
		time.Sleep(time.Minute)
		tc.wantMessages(teamFirst, teamResent)
		for _, n := range tc.nodes {
			for path, want := range map[string]string{
				adminPath + "/why?filter=alertname%3DDisk":      "Webhook notified again at the request of ann",
				adminPath + "/audit?action=notification.resend": "Disk team=db to Webhook of team, by ann",
				"/history?group=" + diskGroup:                   "Notified Webhook of team again at the request of ann",
			} {
				if body := n.mustDo(t, http.MethodGet, path, ""); !strings.Contains(body, want) {
					t.Errorf("GET %s on %s = %s, want %q in it", path, n.ip, body, want)
				}
			}
		}
	})
}

func TestRepeatedResendActsOnce(t *testing.T) {
	withNotifiedDisk(t, 3, "", func(t *testing.T, tc *testCluster) {
		const withID = `{"by":"ann","matchers":["alertname=Disk"],"id":"1"}`
		var requests sync.WaitGroup
		for _, n := range tc.nodes {
			requests.Go(func() { n.do(http.MethodPost, resendsPath, withID) })
		}
		requests.Wait()
		audited := tc.nodes[1].countAuditedResends(t)
		tc.nodes[1].wantResend(t, `{"by":"bob","matchers":["alertname=Disk"]}`, "team sent already, at the request of ann")
		time.Sleep(time.Minute)
		tc.nodes[2].wantResend(t, withID, "team sent already")
		tc.wantMessages(teamFirst, teamResent)
		if got := tc.nodes[2].countAuditedResends(t); got != audited {
			t.Errorf("the audit log has %d resends after two that sent nothing, want %d", got, audited)
		}
		tc.nodes[2].wantResend(t, resendDisk, "team sent")
		tc.wantMessages(teamFirst, teamResent, teamResent)
	})
}

func TestResendRefusals(t *testing.T) {
	withNotifiedDisk(t, 1, "", func(t *testing.T, tc *testCluster) {
		n := tc.nodes[0]
		n.wantResendRefused(t, `{"by":"ann","matchers":[]}`, 400, "no alert is selected")
		n.wantResendRefused(t, `{"by":"ann","matchers":["{"]}`, 400, "a matcher looks like")
		n.wantResendRefused(t, `{"by":" ","matchers":["alertname=Disk"]}`, 422, "author")
		n.wantResendRefused(t, `{"by":"ann","matchers":["alertname=Dsik"]}`, 404, "No node has received")
		n.wantResendRefused(t, `{"by":"ann","matchers":["alertname=Disk"],"receiver":"leads"}`, 409, "none of the named receiver")

		// The group has been notified, but not of the alert that the user asks about.
		tc.post(`{"alertname":"Disk","instance":"new"}`, time.Now().Add(time.Second))
		n.wantResendRefused(t, `{"by":"ann","matchers":["instance=new"]}`, 409, "not been notified yet", "tocsin why")
		tc.post(`{"alertname":"Load"}`, time.Now().Add(time.Second))
		n.wantResendRefused(t, `{"by":"ann","matchers":["alertname=Load"]}`, 409, "not been notified yet")

		n.do(http.MethodPost, adminPath+"/acks", resendDisk)
		n.wantResendRefused(t, resendDisk, 409, `it is acknowledged"`, `"hint":"end that first with`, "tocsin ack end")
		n.silenceNow(t, "Disk")
		n.wantResendRefused(t, resendDisk, 409, "it is silenced", "tocsin why")
		time.Sleep(time.Minute)
		tc.wantMessages(teamFirst)
	})
}

func TestResendToAFailingIntegration(t *testing.T) {
	withNotifiedDisk(t, 1, "", func(t *testing.T, tc *testCluster) {
		tc.receiver.RespondWith(http.StatusServiceUnavailable)
		tc.post(`{"alertname":"Load"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		tc.nodes[0].wantResendRefused(t, `{"by":"ann","matchers":["alertname=Load"]}`, 409, "its notification has failed")
	})
}

func TestForwardedGroupOffersNoResend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(n *testNode) {
			n.writeConfig(t, testConfig[:strings.Index(testConfig, "    webhook_configs")])
			n.writeBesideConfig(t, "tocsin.yml", "receivers: {team: {forward: {to: ['http://10.0.0.100:80']}}}")
		})
		tc.post(`{"alertname":"Disk"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Minute)
		tc.nodes[0].wantResendButton(t, false)
		tc.nodes[0].wantResendRefused(t, resendDisk, 409, "it is forwarded")
	})
}

// The group has been notified of web's alert, but not yet of db's.
func TestResendButtonInASharedGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 1, func(n *testNode) { n.writeBesideConfig(t, "tocsin.yml", twoTeams) })
		n := tc.nodes[0]
		asDB := []string{"Authorization", "Bearer " + n.tokenOfDB(t, "operator")}
		tc.post(`{"alertname":"Disk","team":"web"}`, time.Now().Add(time.Hour))
		time.Sleep(10 * time.Second)
		tc.post(`{"alertname":"Disk","team":"db"}`, time.Now().Add(time.Hour))
		time.Sleep(time.Second)
		n.wantResendButton(t, false, asDB...)
		n.wantResendButton(t, true)
		time.Sleep(time.Minute)
		n.wantResendButton(t, true, asDB...)
	})
}

func TestResendOfManyGroups(t *testing.T) {
	withNotifiedDisk(t, 1, "", func(t *testing.T, tc *testCluster) {
		for i := range 10 {
			tc.post(fmt.Sprintf(`{"alertname":"A%d"}`, i), time.Now().Add(time.Hour))
		}
		time.Sleep(10 * time.Second)
		n := tc.nodes[0]
		n.wantResendRefused(t, `{"by":"ann","matchers":["alertname=~.+"]}`, 422, "11 groups", "--yes")
		n.wantResend(t, `{"by":"ann","matchers":["alertname=~A.+"]}`, slices.Repeat([]string{"team sent"}, 10)...)
		time.Sleep(time.Minute)
		n.wantResend(t, `{"by":"ann","matchers":["alertname=~.+"],"confirmed":true}`, slices.Repeat([]string{"team sent"}, 11)...)
		if got := len(tc.receiver.notifications()); got != 11+10+11 {
			t.Errorf("got %d messages, want 32", got)
		}
	})
}

// A resend is refused without a quorum. One that was accepted before waits for the quorum's return.
func TestResendNeedsAQuorum(t *testing.T) {
	withNotifiedDisk(t, 3, "", func(t *testing.T, tc *testCluster) {
		tc.receiver.RespondWith(http.StatusServiceUnavailable)
		tc.nodes[0].wantResend(t, resendDisk, "team failed unexpected status code 503")
		tc.nodes[0].wantResendButton(t, true)
		tc.isolate()
		tc.receiver.RespondWith(http.StatusOK)
		time.Sleep(5 * time.Minute)
		tc.nodes[0].wantResendRefused(t, resendDisk, 503, "no quorum")
		tc.nodes[0].wantResendButton(t, false)
		w := tc.nodes[0].do(http.MethodPost, "/resend?group="+diskGroup, "")
		if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "Nothing was sent") {
			t.Errorf("a form that was open before: %d %s, want 503, and that nothing was sent", w.Code, w.Body)
		}
		if got := len(tc.receiver.Accepted()); got != 1 {
			t.Errorf("%d messages were accepted without a quorum, want only the first notification", got)
		}
		tc.net.Heal()
		time.Sleep(5 * time.Minute)
		if got := tc.receiver.Accepted(); len(got) != 2 || got[1].Message.Reason != model.ReasonRequested.String() {
			t.Errorf("accepted messages = %v, want the first notification and one resend", got)
		}
	})
}

// A resend that still fails when its alert ends is dropped, and does not carry over to the next firing.
func TestResendNeverFollowsTheEnd(t *testing.T) {
	withNotifiedDisk(t, 3, "", func(t *testing.T, tc *testCluster) {
		tc.receiver.Respond(func(_ int, m *testkit.Message) (r testkit.SinkResponse) {
			if m.Reason == model.ReasonRequested.String() {
				r.Code = http.StatusServiceUnavailable
			}
			return r
		})
		tc.nodes[0].wantResend(t, resendDisk, "team failed")
		tc.post(`{"alertname":"Disk","team":"db"}`, time.Now())
		time.Sleep(5 * time.Minute)
		if got := tc.receiver.notifications(); got[len(got)-1].Status != "resolved" {
			t.Errorf("the last message is %v, want the resolved notification", got[len(got)-1])
		}
		tc.nodes[0].wantResendRefused(t, resendDisk, 404, "no matching alert is firing")
		tc.post(`{"alertname":"Disk","team":"db"}`, time.Now().Add(time.Hour))
		time.Sleep(5 * time.Minute)
		if got, _ := tc.nodes[0].Machine().History(model.HistoryQuery{Limit: 1}); got[0].Reason != model.ReasonFirst || got[0].Resend != nil {
			t.Errorf("the last delivery is %+v, want an ordinary first notification", got[0])
		}
	})
}

// The alert ends at each stage of a request: before its check, before its flush, and after its message.
func TestResendAsTheAlertEnds(t *testing.T) {
	withNotifiedDisk(t, 3, "", func(t *testing.T, tc *testCluster) {
		leader, followers := tc.leader()
		tc.net.Delay(leader.ip, followers[0].ip, 50*time.Millisecond)
		want, statuses := []string{teamFirst}, make(map[int]bool)
		for delay := 10 * time.Millisecond; delay < 400*time.Millisecond; delay += 40 * time.Millisecond {
			var request sync.WaitGroup
			request.Go(func() {
				status := followers[0].do(http.MethodPost, resendsPath, resendDisk).Code
				if statuses[status] = true; status == http.StatusOK {
					want = append(want, teamResent)
				}
			})
			time.Sleep(delay)
			tc.post(`{"alertname":"Disk","team":"db"}`, time.Now())
			request.Wait()
			time.Sleep(40 * time.Second)
			tc.post(`{"alertname":"Disk","team":"db"}`, time.Now().Add(time.Hour))
			time.Sleep(10 * time.Second)
			want = append(want, teamEnded, teamFirst)
			tc.wantMessages(want...)
		}
		if !statuses[404] || !statuses[409] || !statuses[200] {
			t.Errorf("statuses = %v, want 404, 409 and 200", statuses)
		}
	})
}

func TestResendMovesNoEscalation(t *testing.T) {
	withNotifiedDisk(t, 3, "receivers: {team: {escalate: [{after: 5m, to: leads}]}}", func(t *testing.T, tc *testCluster) {
		n := tc.nodes[0]
		time.Sleep(2 * time.Minute)
		n.wantResendRefused(t, `{"by":"ann","matchers":["alertname=Disk"],"receiver":"leads"}`, 409, "not been notified yet")
		n.wantResend(t, resendDisk, "team sent")
		time.Sleep(10 * time.Minute)
		const leadsFirst, leadsResent = "leads: first notification", "leads: sent again on request"
		tc.wantMessages(teamFirst, teamResent, leadsFirst)
		if got := tc.receiver.notifications(); (got[2].At.Sub(got[0].At) - 5*time.Minute).Abs() > time.Second {
			t.Errorf("escalated after %v, want 5m", got[2].At.Sub(got[0].At))
		}
		n.wantResend(t, `{"by":"ann","matchers":["alertname=Disk"],"receiver":"leads"}`, "leads sent")
		n.wantResend(t, `{"by":"ann","matchers":["alertname=Disk"],"receiver":"team"}`, "team sent")
		time.Sleep(10 * time.Minute)
		tc.wantMessages(teamFirst, teamResent, leadsFirst, leadsResent, teamResent)
		form := n.mustDo(t, http.MethodGet, "/resend?group="+diskGroup, "")
		if !strings.Contains(form, "Webhook of leads (escalation)") {
			t.Errorf("the form = %s, want it to name the escalation", form)
		}
		n.wantResend(t, resendDisk, "team sent", "leads sent")
	})
}

func TestResendReachesTheMemberOnCall(t *testing.T) {
	withNotifiedDisk(t, 1, "receivers: {team: {rotation: {members: [ann, bob], start: 2000-01-01 00:00}}}", func(t *testing.T, tc *testCluster) {
		n := tc.nodes[0]
		n.wantResend(t, resendDisk, "team sent", "ann sent")
		n.mustDoCreate(t, adminPath+"/overrides", fmt.Sprintf(`{"rotation":"team","member":"bob","until":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339)))
		time.Sleep(time.Minute)
		n.wantResend(t, resendDisk, "team sent", "bob sent")
		n.wantResendRefused(t, `{"by":"ann","matchers":["alertname=Disk"],"receiver":"ann"}`, 409, "no more repeats")
	})
}

func (n *testNode) mustDoCreate(t *testing.T, path, body string) {
	t.Helper()
	if w := n.do(http.MethodPost, path, body); w.Code != http.StatusCreated {
		t.Fatalf("POST %s = %d %s, want 201", path, w.Code, w.Body)
	}
}

func TestResendObeysTheRateLimit(t *testing.T) {
	withNotifiedDisk(t, 3, "receivers: {team: {limit: {messages: 1, per: 10m}}}", func(t *testing.T, tc *testCluster) {
		tc.nodes[0].wantResend(t, resendDisk, "team waiting for the receiver's rate limit")
		time.Sleep(5 * time.Minute)
		tc.nodes[1].wantResend(t, resendDisk, "team waiting for the receiver's rate limit")
		time.Sleep(time.Hour)
		got := tc.receiver.notificationsFor("Disk", "firing")
		if len(got) != 2 || got[1].At.Sub(got[0].At) < 10*time.Minute {
			t.Errorf("messages about Disk = %v, want one resend, 10m after the first notification", got)
		}
		if got := tc.nodes[0].countAuditedResends(t); got != 1 {
			t.Errorf("the audit log has %d resends, want only the first of the two requests", got)
		}
	})
}

// After a route edit, the group has no ledger entry of its own.
func TestResendAfterARouteEdit(t *testing.T) {
	withNotifiedDisk(t, 1, "", func(t *testing.T, tc *testCluster) {
		edited, _ := json.Marshal(strings.Replace(testConfig, "[alertname]", "[alertname, team]", 1))
		tc.nodes[0].mustDo(t, http.MethodPost, configPath, `{"yaml":`+string(edited)+`}`)
		time.Sleep(time.Minute)
		before := len(tc.receiver.notifications())
		tc.nodes[0].wantResend(t, resendDisk, "team sent")
		time.Sleep(time.Minute)
		if got := tc.receiver.notifications()[before:]; len(got) != 1 || got[0].Reason != model.ReasonRequested.String() {
			t.Errorf("messages since the request = %v, want one resend", got)
		}
	})
}

func TestResendWithinATeam(t *testing.T) {
	withNotifiedDisk(t, 1, twoTeams, func(t *testing.T, tc *testCluster) {
		n := tc.nodes[0]
		tc.post(`{"alertname":"Slow","team":"web"}`, time.Now().Add(time.Hour))
		time.Sleep(10 * time.Second)
		operator, viewer := n.tokenOfDB(t, "operator"), n.tokenOfDB(t, "viewer")
		for _, c := range []struct {
			token, matcher string
			want           int
		}{{viewer, "team=db", 403}, {operator, "team=web", 403}, {operator, "team=~.+", 200}} {
			if w := n.doRemote(http.MethodPost, resendsPath, `{"matchers":["`+c.matcher+`"]}`, "Authorization", "Bearer "+c.token); w.Code != c.want {
				t.Errorf("resend of %s = %d %s, want %d", c.matcher, w.Code, w.Body, c.want)
			}
		}
		if disk, slow := tc.receiver.notificationsFor("Disk", "firing"), tc.receiver.notificationsFor("Slow", "firing"); len(disk) != 2 || len(slow) != 1 {
			t.Errorf("got %d messages for db and %d for web, want 2 and 1", len(disk), len(slow))
		}
		if got := n.doRemote(http.MethodGet, adminPath+"/audit", "", "Authorization", "Bearer "+operator).Body.String(); !strings.Contains(got, "by db-operator") {
			t.Errorf("the team's audit log = %s, want the resend by db-operator", got)
		}
	})
}
