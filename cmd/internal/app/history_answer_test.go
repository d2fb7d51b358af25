package app_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/httpapi/apitypes"
)

var accountSeeds = flag.Int("account.seeds", 1, "number of seeds in TestRandomIncidentsHaveOneAccount")

// ackAs acknowledges the alerts that match, and returns the ID. A ttl of 0 is the maximum.
func (a *account) ackAs(by string, ttl time.Duration, matchers ...string) string {
	a.t.Helper()
	body, _ := json.Marshal(apitypes.CreateAckRequest{Matchers: matchers, By: by, TTL: int64(ttl.Seconds())})
	var made apitypes.Ack
	if err := json.Unmarshal(a.call(http.MethodPost, adminPath+"/acks", string(body)), &made); err != nil {
		a.t.Fatal(err)
	}
	return made.ID
}

func (a *account) undo(id string) { a.call(http.MethodDelete, adminPath+"/acks/"+id, "") }

// unacknowledge presses that button for the alerts of a search.
func (a *account) unacknowledge(search string) {
	a.t.Helper()
	if w := a.nodes[0].do(http.MethodPost, "/ack-end?q="+url.QueryEscape(search), ""); w.Code != http.StatusSeeOther {
		a.t.Fatalf("unacknowledge %s = %d %s", search, w.Code, w.Body)
	}
}

// onEachNode makes each node the one that the account uses.
func (a *account) onEachNode(do func()) {
	for range a.nodes {
		do()
		a.nextNode()
	}
}

func (a *account) nextNode() { a.nodes = append(a.nodes[1:], a.nodes[0]) }

func TestAnswerOfAnIncident(t *testing.T) {
	for name, c := range map[string]struct {
		play             func(a *account, id string)
		by, row, history string
	}{
		"undone": {func(a *account, id string) {
			a.undo(id)
			time.Sleep(10 * time.Minute)
		}, "", "None was acknowledged.*No longer acknowledged.*escalated to leads", "by Ann was ended"},
		"undone just before the end": {func(a *account, id string) {
			a.undo(id)
			time.Sleep(2 * time.Second)
		}, "", "None was acknowledged.*No longer acknowledged", "by Ann was ended"},
		"undone, and answered after the escalation": {func(a *account, id string) {
			a.undo(id)
			time.Sleep(10*time.Minute + 10*time.Second)
			a.ackAs("Bob", 0, "alertname=Job")
			time.Sleep(10 * time.Minute)
		}, "Bob", "1 acknowledged, after 12 min.*Bob acknowledged after 12 min", "by Ann was ended.*Bob acknowledged"},
		"ended for one alert": {func(a *account, _ string) {
			a.unacknowledge("name=b")
			time.Sleep(10 * time.Minute)
		}, "", "None was acknowledged.*Only partly acknowledged.*escalated to leads", "by Ann was ended for some of its alerts"},
		"joined by a colleague": {func(a *account, _ string) {
			a.ackAs("Bob", 0, "alertname=Job")
			time.Sleep(10 * time.Minute)
		}, "Ann", "Ann acknowledged after 50 s", "Bob acknowledged"},
	} {
		t.Run(name, func(t *testing.T) {
			withAccount(t, 1, accountConfig, func(a *account) {
				a.fire("Job name=a", 0)
				a.fire("Job name=b", time.Minute)
				id := a.ackAs("Ann", 0, "alertname=Job")
				time.Sleep(time.Minute)
				c.play(a, id)
				a.resolve("Job name=a", 0)
				a.resolve("Job name=b", 3*time.Minute)
				for range 2 {
					row := a.rows("").IncidentList[0]
					if row.AckedBy != c.by || row.Unanswered != (c.by == "") {
						t.Errorf("acked_by = %q, unanswered = %t; want %q", row.AckedBy, row.Unanswered, c.by)
					}
					a.wantMatch(a.report(), "(?s)"+c.row)
					a.wantMatch(a.page("group="+row.Group), `(?s)Ann acknowledged\n.*`+c.history)
					a.wantNoMatch(a.page("group="+row.Group), `Ann acknowledged\s*<span class="dim">\(2 times`)
					a.wantNoMatch(a.why("Job"), "(?s)Acknowledged by Ann.*Acknowledged by Ann")
					a.restart()
				}
			})
		})
	}
}

func TestRunBeginsWithItsFirstAlert(t *testing.T) {
	withAccount(t, 1, accountConfig, func(a *account) {
		a.fire("Job instance=host-a", 2*time.Minute)
		a.fire("Job instance=host-b", time.Minute)
		a.resolve("Job instance=host-a", 2*time.Minute)
		a.fire("Job instance=host-c", 2*time.Minute)
		check := func() {
			t.Helper()
			a.wantMatch(a.page("group="+a.rows("").IncidentList[0].Group), `Began to fire\s*<p class="dim">host-a</p>`)
		}
		check()
		a.resolve("Job instance=host-b", 0)
		a.resolve("Job instance=host-c", 3*time.Minute)
		check()
		a.restart()
		check()
	})
}

// The pages must not depend on whether the records have room for all alerts.
func TestAlertPageIsAboutThatAlert(t *testing.T) {
	const inhibition = "inhibit_rules: [{source_matchers: [alertname=Cause], target_matchers: [name=inhibited]}]\n"
	for _, others := range []int{1, 30} {
		withAccount(t, 1, accountConfig+inhibition, func(a *account) {
			silence := func(name string) {
				a.call(http.MethodPost, "/api/v2/silences", fmt.Sprintf(`{"matchers":[{"name":"name","value":%q,"isRegex":false}],
					"startsAt":"2000-01-01T00:00:00Z","endsAt":"2000-01-01T04:00:00Z","createdBy":"bob","comment":"known"}`, name))
			}
			silence("silenced")
			a.fire("Cause team=db", time.Second)
			for i := range others {
				a.fire(fmt.Sprint("Job name=j", i), 0)
			}
			a.fire("Job name=silenced", 0)
			a.fire("Job name=inhibited", 0)
			a.fire("Job name=told", 2*time.Minute)
			silence("told")
			time.Sleep(5*time.Minute + 15*time.Second)
			a.fire("Job name=waiting", time.Second)
			const untold, told = `(?s)Why no one was notified.*not yet`, `(?s)Why you were notified.*receiver team</span>\s*</td>\s*<td class="num">\s*<time.* ago`
			id := a.rows("receiver=team").IncidentList[0].Group
			for name, c := range map[string]struct{ want, unwanted string }{
				"silenced":  {untold, `again in|<br><span class="dim">in `},
				"inhibited": {untold, `again in|<br><span class="dim">in `},
				"waiting":   {untold, `again in`},
				"told":      {told, `again in`},
				"j0":        {told + ".*again in", "Why no one"},
			} {
				_, page, _ := strings.Cut(string(a.call(http.MethodGet, "/group?id="+id+"&q=name%3D"+name, "")), "<article")
				a.wantMatch(page, c.want)
				a.wantNoMatch(page, c.unwanted)
			}
		})
	}
}

func TestNoteOutlivesTheRecordsOfItsGroup(t *testing.T) {
	withAccount(t, 1, accountConfig, func(a *account) {
		a.silence("Quiet")
		a.fire("Quiet", 0)
		a.fire("Job", time.Minute)
		for _, rule := range []string{"Quiet", "Job"} {
			a.send("notes", map[string]any{"matchers": []string{"alertname=" + rule}, "by": "Ann", "text": "About " + rule})
			a.resolve(rule, time.Second)
		}
		time.Sleep(30 * time.Minute)
		a.wantMatch(a.page("q=Job"), `class="tag">1 note`)
		notes := a.rows("").Notes
		if len(notes) != 2 {
			t.Fatalf("the report has the notes %+v, want two", notes)
		}
		for _, retention := range []time.Duration{time.Hour, time.Minute} {
			a.nodes[0].opts.Settings.Retention = retention
			a.restart()
			for _, n := range notes {
				a.wantMatch(string(a.call(http.MethodGet, "/group?id="+n.Groups[0], "")), "(?s)Note by Ann.*Remove.*"+n.Text)
				for _, text := range []string{a.page(""), a.page("group=" + n.Groups[0]), a.report()} {
					a.wantMatch(text, n.Text)
				}
			}
			a.wantNoMatch(a.page("q=Job")+a.page("receiver=db"), "About Quiet")
		}
	})
}

// playedAck is an acknowledgement as the test knows it. Each has its own author.
type playedAck struct {
	by        string
	at, until time.Time
	// alerts holds those for which nobody has ended it.
	alerts      []string
	isWithdrawn bool
}

// playedIncident is a group with the alerts a and b.
type playedIncident struct {
	rule   string
	firing []string
	acks   []*playedAck
}

// act does something random to a firing incident.
func (in *playedIncident) act(a *account, rng *rand.Rand) {
	one := in.firing[rng.IntN(len(in.firing))]
	end := func(k *playedAck, alerts ...string) {
		isEnded := func(name string) bool { return slices.Contains(alerts, name) }
		if time.Now().Before(k.until) && slices.ContainsFunc(k.alerts, isEnded) {
			k.alerts = slices.DeleteFunc(k.alerts, isEnded)
			k.isWithdrawn = !slices.ContainsFunc(k.alerts, func(name string) bool { return slices.Contains(in.firing, name) })
		}
	}
	switch n := rng.IntN(10); {
	case n < 5:
		ttl := []time.Duration{3*time.Minute + time.Second, time.Hour, time.Hour}[rng.IntN(3)]
		k := &playedAck{by: fmt.Sprintf("%s-user%c", in.rule, 'A'+len(in.acks)), at: time.Now(), until: time.Now().Add(ttl), alerts: slices.Clone(in.firing)}
		if n == 0 {
			k.alerts = []string{one}
		}
		a.ackAs(k.by, ttl, "alertname="+in.rule, "name=~"+strings.Join(k.alerts, "|"))
		in.acks = append(in.acks, k)
	case n < 7:
		var active struct{ Acks []apitypes.Ack }
		a.get("acks?filter=alertname%3D"+in.rule, &active)
		if len(active.Acks) > 0 {
			undone := active.Acks[rng.IntN(len(active.Acks))]
			a.undo(undone.ID)
			end(in.acks[slices.IndexFunc(in.acks, func(k *playedAck) bool { return k.by == undone.By })], in.firing...)
		}
	case n < 9:
		a.unacknowledge("alertname=" + in.rule + " name=" + one)
		for _, k := range in.acks {
			end(k, one)
		}
	default:
		a.resolve(in.rule+" name="+one, 0)
		in.firing = slices.DeleteFunc(in.firing, func(name string) bool { return name == one })
	}
}

// outcome returns who stopped the notifications that the receiver got, or "", and whether they escalated.
func (in *playedIncident) outcome(log []notification) (by string, escalated bool) {
	var lastReminder time.Time
	for _, n := range log {
		escalated = escalated || n.Receiver == "leads"
		isNews := n.Receiver == "team" && n.Reason == "first notification" || strings.Contains(n.Reason, "resolved")
		if !isNews {
			lastReminder = n.At
		}
	}
	for _, k := range in.acks {
		if !k.isWithdrawn && k.at.After(lastReminder) {
			return k.by, escalated
		}
	}
	return "", escalated
}

func TestRandomIncidentsHaveOneAccount(t *testing.T) {
	for seed := range uint64(*accountSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withAccount(t, 3, accountConfig, func(a *account) {
				incidents := playRandomIncidents(a, rand.New(rand.NewPCG(seed, 0)))
				accounts := make(map[string]bool)
				check := func() { accounts[checkAccount(a, incidents)] = true }
				a.onEachNode(check)
				a.restart()
				check()
				if len(accounts) != 1 {
					t.Errorf("the accounts differ:\n%s", strings.Join(slices.Collect(maps.Keys(accounts)), "\n\n"))
				}
			})
		})
	}
}

// playRandomIncidents plays several incidents at once, to their ends.
func playRandomIncidents(a *account, rng *rand.Rand) (incidents []*playedIncident) {
	for i := range 12 {
		in := &playedIncident{rule: fmt.Sprint("Job", i), firing: []string{"a", "b"}}
		a.fire(in.rule+" name=a", 0)
		a.fire(in.rule+" name=b", 0)
		incidents = append(incidents, in)
	}
	for start := time.Now(); time.Since(start) < 18*time.Minute; a.nextNode() {
		time.Sleep(time.Duration(6_000+rng.IntN(10_000)) * time.Millisecond)
		if in := incidents[rng.IntN(len(incidents))]; rng.IntN(30) == 0 {
			a.restart()
		} else if len(in.firing) > 0 {
			in.act(a, rng)
		}
	}
	time.Sleep(20 * time.Second)
	for _, in := range incidents {
		for _, name := range in.firing {
			a.resolve(in.rule+" name="+name, 0)
		}
	}
	time.Sleep(3 * time.Minute)
	return incidents
}

var outcomePattern = regexp.MustCompile(`<span class="who"><span[^>]*>([^<]*)</span>`)

// checkAccount compares what a node says with the receiver's log, and returns it.
func checkAccount(a *account, incidents []*playedIncident) string {
	a.t.Helper()
	r, answered := a.rows(""), 0
	if len(r.IncidentList) != len(incidents) {
		a.t.Fatalf("the report has the incidents %+v, want %d", r.IncidentList, len(incidents))
	}
	rows, _ := json.Marshal([]any{r.Incidents, r.IncidentList})
	all := string(rows)
	for _, in := range incidents {
		by, escalated := in.outcome(a.receiver.notificationsFor(in.rule, "firing"))
		row := r.IncidentList[slices.IndexFunc(r.IncidentList, func(row apitypes.ReportIncident) bool { return row.Labels["alertname"] == in.rule })]
		story, lane := a.why(in.rule), outcomePattern.FindStringSubmatch(a.page("q=alertname%3D" + in.rule))[1]
		if row.AckedBy != by || row.Escalated != escalated || row.Unanswered != (by == "" && len(in.acks) > 0) {
			a.t.Errorf("%s: the report has %+v, want it answered by %q, escalated %t\n%s", in.rule, row, by, escalated, story)
		}
		if name, _, isAnswered := strings.Cut(lane, " acknowledged after "); isAnswered != (by != "") || isAnswered && name != by {
			a.t.Errorf("%s: the History says %q, want it answered by %q", in.rule, lane, by)
		}
		if by != "" {
			answered++
		}
		// A story may follow one alert, so each acknowledgement must be in that of a or b.
		both := story + a.why(in.rule, "name=a") + a.why(in.rule, "name=b")
		for _, k := range in.acks {
			if strings.Count(story, "Acknowledged by "+k.by) > 1 || !strings.Contains(both, "Acknowledged by "+k.by) {
				a.t.Errorf("%s: want one acknowledgement by %s in\n%s", in.rule, k.by, both)
			}
			if k.isWithdrawn {
				a.wantMatch(both, "by "+k.by+" was ended")
			}
		}
		if strings.Contains(both, "Escalated to receiver leads") != escalated {
			a.t.Errorf("%s: want escalated = %t in\n%s", in.rule, escalated, both)
		}
		all += "\n" + in.rule + ": " + lane
	}
	if r.Incidents.Acknowledged != answered {
		a.t.Errorf("the report counts %d acknowledged incidents, want %d", r.Incidents.Acknowledged, answered)
	}
	return all
}
