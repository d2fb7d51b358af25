package app_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/fsm/model"
)

// These tests check I25.

// newLoneNodes starts size nodes without peers, each with a configuration file of its own.
func newLoneNodes(t *testing.T, size int, changes ...func(*labNode)) *lab {
	t.Helper()
	l := newLabWith(t, size, func(n *labNode) {
		s := &n.opts.Settings
		s.Cluster.Peers, s.Raft.BootstrapExpect = nil, 0
		s.ConfigFile = filepath.Join(t.TempDir(), "alertmanager.yml")
		n.writeConfig(t, labConfig)
		withTLS(n)
		for _, change := range changes {
			change(n)
		}
	})
	for _, n := range l.nodes {
		l.net.Name(n.opts.Settings.Cluster.PeerName, n.ip)
	}
	time.Sleep(5 * time.Second)
	return l
}

func (n *labNode) writeConfig(t *testing.T, text string) {
	t.Helper()
	if err := os.WriteFile(n.opts.Settings.ConfigFile, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (l *lab) closeNode(n *labNode) {
	if err := n.Close(context.Background()); err != nil {
		l.t.Errorf("close %s: %v", n.ip, err)
	}
}

func (l *lab) reopen(n *labNode) {
	l.closeNode(n)
	l.start(n)
}

// askToJoin sends one request. It returns the response's text if that is an error.
func (n *labNode) askToJoin(r model.JoinRequest) (result model.JoinResult, refusal string) {
	body, _ := json.Marshal(r)
	w := n.do(http.MethodPost, "/api/tocsin/v1/raft/join", string(body))
	if w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &result) != nil {
		return result, fmt.Sprint(w.Code, " ", w.Body)
	}
	return result, ""
}

// tryJoin does the work of the CLI and of Serve: it repeats the request, and restarts the node on demand.
func (l *lab) tryJoin(n *labNode, r model.JoinRequest) (result model.JoinResult, refusal string) {
	for range 30 {
		if result, refusal = n.askToJoin(r); refusal != "" || !result.Pending {
			return result, refusal
		}
		if isClosed(n.Restart()) {
			l.reopen(n)
		}
	}
	return result, "still pending: " + result.Message
}

func (l *lab) mustJoin(n *labNode, r model.JoinRequest) model.JoinImport {
	l.t.Helper()
	result, refusal := l.tryJoin(n, r)
	if refusal != "" || result.Import == nil {
		l.t.Fatalf("%s did not join: %s %+v", n.ip, refusal, result)
	}
	return *result.Import
}

func joinAt(host string) model.JoinRequest { return model.JoinRequest{Address: host + ":9094"} }

func (l *lab) awaitOneCluster(nodes ...*labNode) {
	l.t.Helper()
	waitFor(l.t, time.Minute, "one cluster with all nodes as voters", func() bool {
		return !slices.ContainsFunc(nodes, func(n *labNode) bool {
			q := n.Cluster().Peers.Quorum()
			return !q.Held || q.Voters != len(nodes) || n.Machine().View().Cluster() != nodes[0].Machine().View().Cluster()
		})
	})
}

// fire posts an alert that started long ago, so that a node that gets it need not wait for group_wait.
func (n *labNode) fire(t *testing.T, name, instance string) {
	t.Helper()
	n.mustDo(t, http.MethodPost, "/api/v2/alerts", fmt.Sprintf(`[{"labels":{"alertname":%q,"instance":%q},"startsAt":%q,"endsAt":%q}]`,
		name, instance, time.Now().Add(-time.Hour).Format(time.RFC3339), time.Now().Add(10*time.Hour).Format(time.RFC3339)))
}

func silenceOf(label, value string) string {
	return strings.Replace(silenceJSON(), `"name":"a","value":"b"`, fmt.Sprintf(`"name":%q,"value":%q`, label, value), 1)
}

func (n *labNode) mute(t *testing.T, label, value string) (id string) {
	t.Helper()
	var made struct{ SilenceID string }
	if err := json.Unmarshal([]byte(n.mustDo(t, http.MethodPost, "/api/v2/silences", silenceOf(label, value))), &made); err != nil {
		t.Fatal(err)
	}
	return made.SilenceID
}

func (n *labNode) ack(t *testing.T, name string) {
	t.Helper()
	if w := n.do(http.MethodPost, "/api/tocsin/v1/acks", `{"by":"ann","matchers":["alertname=`+name+`"]}`); w.Code != http.StatusCreated {
		t.Fatalf("ack: %d %s", w.Code, w.Body)
	}
}

// createToken posts body to a route that creates a token, and returns the token's text.
func (n *labNode) createToken(t *testing.T, route, body string) string {
	t.Helper()
	w := n.do(http.MethodPost, "/api/tocsin/v1/"+route, body)
	var made struct{ Secret, Token any }
	_ = json.Unmarshal(w.Body.Bytes(), &made)
	for _, v := range []any{made.Secret, made.Token} {
		if text, ok := v.(string); ok {
			return text
		}
	}
	t.Fatalf("no token: %d %s", w.Code, w.Body)
	return ""
}

// remote sends a request from another machine.
func (n *labNode) remote(method, path, body, token string) int {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	n.Handler().ServeHTTP(w, r)
	return w.Code
}

func (l *lab) wantNotifications(when string, want map[string]int) {
	l.t.Helper()
	for name, count := range want {
		if got := len(l.inbox.about(name, "firing")); got != count {
			l.t.Errorf("%s: %d notifications of %s, want %d", when, got, name, count)
		}
	}
}

func TestThreeLoneNodesBecomeOneCluster(t *testing.T) {
	for _, tls := range []bool{true, false} {
		t.Run(fmt.Sprint("tls=", tls), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLoneNodes(t, 3, func(n *labNode) { n.opts.Overrides.Security.OverInjected = tls })
				first := l.nodes[0]
				for _, n := range l.nodes {
					n.mute(t, "alertname", "Muted"+n.ip)
					n.fire(t, "Muted"+n.ip, "a")
					n.fire(t, "Own"+n.ip, "a")
					n.fire(t, "Everywhere", "a")
					n.fire(t, "SameGroup", n.ip)
				}
				time.Sleep(time.Minute)
				l.nodes[1].ack(t, "Everywhere")
				want := map[string]int{"Everywhere": 3, "SameGroup": 3}
				for _, n := range l.nodes {
					want["Muted"+n.ip], want["Own"+n.ip] = 0, 1
				}
				l.wantNotifications("before the join", want)

				var wg sync.WaitGroup
				for i, n := range l.nodes[1:] {
					wg.Go(func() {
						result, refusal := l.tryJoin(n, joinAt("node1"))
						im := result.Import
						if im == nil || im.Silences != 1 || im.Acks != 1-i || im.Notifications != 3 || len(im.Refused) > 0 || im.ConfigChanged {
							t.Errorf("%s: %s %+v", n.ip, refusal, im)
						}
					})
				}
				wg.Wait()
				l.awaitOneCluster(l.nodes...)
				l.nodes[2].fire(t, "New", "a")
				want["New"] = 1
				time.Sleep(2 * time.Minute)
				l.wantNotifications("after the join", want)
				if alerts := first.mustDo(t, http.MethodGet, "/api/v2/alerts", ""); !strings.Contains(alerts, "Own10.0.0.3") {
					t.Errorf("node1 lacks the alerts of node3: %s", alerts)
				}

				if again, refusal := l.nodes[1].askToJoin(joinAt("node1")); !strings.HasPrefix(again.Message, "nothing to do") || again.Import == nil {
					t.Errorf("repeated join: %+v %s", again, refusal)
				}

				for _, n := range l.nodes {
					l.closeNode(n)
				}
				for _, n := range slices.Backward(l.nodes) {
					l.start(n)
				}
				l.awaitOneCluster(l.nodes...)
				time.Sleep(time.Minute)
				l.wantNotifications("after a restart of all nodes", want)
				waitFor(t, time.Minute, "the states are equal", l.isSettled)
			})
		})
	}
}

func TestRefusedJoinChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 3)
		target, n, member := l.nodes[0], l.nodes[1], l.nodes[2]
		l.mustJoin(member, joinAt("node1"))
		l.awaitOneCluster(target, member)
		target.mustDo(t, http.MethodPut, "/api/tocsin/v1/raft/join-policy", `{"require":"token"}`)
		withToken := joinAt("node1")
		withToken.Token = target.createToken(t, "raft/tokens", "")
		n.mute(t, "alertname", "Muted")
		before := n.Machine().View().Cluster()
		refused := func(n *labNode, r model.JoinRequest, want string) {
			t.Helper()
			if _, refusal := n.askToJoin(r); !strings.HasPrefix(refusal, "422") || !strings.Contains(refusal, want) || isClosed(n.Restart()) {
				t.Fatalf("join at %s: %q, want %q", r.Address, refusal, want)
			}
		}
		refused(n, joinAt("node1"), "the cluster is closed")
		refused(n, joinAt("node2"), "own address")
		refused(n, joinAt("10.0.0.2"), "own address")
		refused(n, joinAt("10.0.0.9"), "this node is unchanged")
		refused(member, joinAt("node2"), "member of a cluster with other nodes")
		refused(member, joinAt("node3"), "own address")

		// The next two attempts get a certificate, which uses up the single-use token.
		n.opts.Settings.Cluster.AdvertiseAddress = "10.0.0.77:9094"
		l.reopen(n)
		refused(n, withToken, "cannot reach the joining node at 10.0.0.77:9094")
		n.opts.Settings.Cluster.AdvertiseAddress = ""
		l.reopen(n)
		l.closeNode(member)
		time.Sleep(10 * time.Second)
		refused(n, withToken, "no leader")

		n.fire(t, "Muted", "a")
		n.fire(t, "Disk", "a")
		time.Sleep(10 * time.Second)
		l.wantNotifications("after the refusals", map[string]int{"Muted": 0, "Disk": 1})
		if got := n.Machine().View().Cluster(); got != before {
			t.Errorf("the node is in cluster %s, want %s", got, before)
		}

		l.start(member)
		l.awaitOneCluster(target, member)
		l.mustJoin(n, withToken)
		l.awaitOneCluster(l.nodes...)
	})
}

func TestLoneNodesJoinEachOther(t *testing.T) {
	for _, lead := range []time.Duration{0, 5 * time.Millisecond, 60 * time.Millisecond, time.Second} {
		t.Run(lead.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLoneNodes(t, 2)
				l.net.Delay("10.0.0.1", "10.0.0.2", 10*time.Millisecond)
				var wg sync.WaitGroup
				for i, n := range l.nodes {
					n.mute(t, "alertname", n.ip)
					wg.Go(func() {
						time.Sleep(time.Duration(i) * lead)
						n.askToJoin(joinAt(l.nodes[1-i].ip))
					})
				}
				wg.Wait()
				moving := slices.DeleteFunc(slices.Clone(l.nodes), func(n *labNode) bool { return !isClosed(n.Restart()) })
				if len(moving) != 1 {
					t.Fatalf("%d nodes leave their cluster, want 1", len(moving))
				}
				l.reopen(moving[0])
				l.awaitOneCluster(l.nodes...)
				waitFor(t, time.Minute, "both silences are imported", func() bool { return l.nodes[0].Machine().View().SilenceCount() == 2 })
			})
		})
	}
}

func TestJoinAdoptsTheClustersConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2)
		target, n := l.nodes[0], l.nodes[1]
		n.writeConfig(t, strings.Replace(labConfig, "12h", "7h", 1))
		if err := n.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		want := target.Machine().View().Config()
		if im := l.mustJoin(n, joinAt("node1")); !im.ConfigChanged || im.ConfigVersion != want.Rev {
			t.Errorf("result: %+v", im)
		}
		for range 2 {
			l.awaitOneCluster(l.nodes...)
			if err := n.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), "was not applied") {
				t.Errorf("reload of the stale file: %v", err)
			}
			l.reopen(n)
		}
		time.Sleep(time.Minute)
		for _, n := range l.nodes {
			if status := n.mustDo(t, http.MethodGet, "/api/v2/status", ""); n.Machine().View().Config().Sum() != want.Sum() || !strings.Contains(status, "repeat_interval: 12h") {
				t.Errorf("%s does not run the cluster's configuration: %s", n.ip, status)
			}
		}
	})
}

func TestImportPassesTheAccessPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2)
		target, n := l.nodes[0], l.nodes[1]
		target.mustDo(t, http.MethodPost, "/api/tocsin/v1/config", `{"tocsin":"teams: {db: {matchers: [team=db]}}"}`)
		target.mustDo(t, http.MethodPut, "/api/tocsin/v1/access", `{"anonymous":"viewer"}`)
		oldAdmin := n.createToken(t, "tokens", `{"name":"old","role":"admin"}`)
		n.mute(t, "team", "db")
		foreign := n.mute(t, "team", "web")
		n.fire(t, "Disk", "a")
		time.Sleep(10 * time.Second)
		n.ack(t, "Disk")

		for _, c := range []struct {
			token, reason           string
			silences, acks, refused int
		}{
			{"", "anonymous requests have the viewer role", 0, 0, 3},
			{oldAdmin, "unknown token", 0, 0, 3},
			{target.createToken(t, "tokens", `{"name":"v","role":"viewer"}`), "the token has the viewer role", 0, 0, 3},
			{target.createToken(t, "tokens", `{"name":"db","role":"operator","team":"db"}`), "does not have the matchers", 1, 0, 2},
			{target.createToken(t, "tokens", `{"name":"op","role":"operator"}`), "", 2, 1, 0},
		} {
			r := joinAt("node1")
			r.ImportToken = c.token
			im := l.mustJoin(n, r)
			named := slices.ContainsFunc(im.Refused, func(r model.RefusedImport) bool { return r.ID == foreign && strings.Contains(r.Reason, c.reason) })
			if im.Silences != c.silences || im.Acks != c.acks || len(im.Refused) != c.refused || named != (c.refused > 0) {
				t.Errorf("want %q: %+v", c.reason, im)
			}
			time.Sleep(time.Second)
			if v := target.Machine().View(); v.SilenceCount() != c.silences || v.RecordCount(model.RecordAck) != c.acks {
				t.Errorf("want %q: the cluster has %d silences and %d acks", c.reason, v.SilenceCount(), v.RecordCount(model.RecordAck))
			}
		}
		if audit := target.mustDo(t, http.MethodGet, "/api/tocsin/v1/audit", ""); !strings.Contains(audit, "silence.import") || !strings.Contains(audit, "token:op") {
			t.Errorf("audit log: %s", audit)
		}
		for token, want := range map[string]int{oldAdmin: http.StatusUnauthorized, "": http.StatusUnauthorized} {
			if got := n.remote(http.MethodPost, "/api/v2/silences", silenceJSON(), token); got != want {
				t.Errorf("silence with token %q: %d, want %d", token, got, want)
			}
		}
		if b, err := os.ReadFile(filepath.Join(n.opts.Settings.DataDir, datadir.JoinFile)); err != nil || strings.Contains(string(b), "import_token") || strings.Contains(string(b), "credentials") {
			t.Errorf("the finished join keeps a secret: %v", err)
		}
	})
}

// The target disappears right after it has admitted the node. The node must work as before, across
// restarts, and complete the join by itself.
func TestStalledJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2)
		target, n := l.nodes[0], l.nodes[1]
		n.mustDo(t, http.MethodPut, "/api/tocsin/v1/access", `{"anonymous":"ingest"}`)
		n.mustDo(t, http.MethodPost, "/api/v2/silences",
			strings.Replace(silenceOf("alertname", "Nightly"), `"endsAt":"2100-01-01T00:00:00Z"`, `"endsAt":"2000-01-01T00:02:00Z","annotations":{"tocsin_repeat":"day 03:00"}`, 1))
		n.fire(t, "Before", "a")
		time.Sleep(10 * time.Second)
		if result, refusal := n.askToJoin(joinAt("node1")); !result.Pending {
			t.Fatal(refusal)
		}
		n.mute(t, "alertname", "Muted") // after the admission, before the restart
		n.fire(t, "Muted", "a")
		l.net.Split([]string{target.ip}, []string{n.ip})
		n.writeConfig(t, "not a configuration")
		l.reopen(n)
		n.fire(t, "During", "a")
		time.Sleep(time.Minute)
		l.reopen(n)
		time.Sleep(3 * time.Minute)
		want := map[string]int{"Before": 1, "Muted": 0, "During": 1}
		l.wantNotifications("while the join is stalled", want)
		if result, refusal := n.askToJoin(joinAt("node1")); !result.Pending || !strings.Contains(result.Message, "waiting for a leader") {
			t.Errorf("stalled join: %+v %s", result, refusal)
		}
		if got := n.remote(http.MethodGet, "/api/v2/silences", "", ""); got != http.StatusForbidden {
			t.Errorf("anonymous read: %d; the previous access policy must still apply", got)
		}
		if w := n.do(http.MethodPost, "/api/v2/silences", silenceJSON()); w.Code != http.StatusServiceUnavailable {
			t.Errorf("silence during the join: %d %s", w.Code, w.Body)
		}

		l.net.Heal()
		l.awaitOneCluster(l.nodes...)
		time.Sleep(2 * time.Minute)
		l.wantNotifications("after the join", want)
		im := l.mustJoin(n, joinAt("node1"))
		repeats := slices.ContainsFunc(slices.Collect(target.Machine().View().Silences()), (*model.Silence).Repeats)
		if im.Silences != 2 || !repeats {
			t.Errorf("recurring silence imported: %t, result: %+v", repeats, im)
		}

		n.mustDo(t, http.MethodPost, "/api/tocsin/v1/raft/leave", "{}")
		n.opts.Settings.DataDir = im.KeptIn
		l.reopen(n)
		l.awaitOneCluster(n)
		if v := n.Machine().View(); v.SilenceCount() != 2 || v.Cluster() == im.Cluster {
			t.Errorf("the kept data is cluster %s with %d silences", v.Cluster(), v.SilenceCount())
		}
	})
}

func TestStalledJoinCanBeRedirected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 3)
		n := l.nodes[1]
		n.mute(t, "alertname", "Muted")
		n.askToJoin(joinAt("node1"))
		l.closeNode(l.nodes[0])
		l.reopen(n)
		if im := l.mustJoin(n, joinAt("node3")); im.Silences != 1 {
			t.Errorf("result: %+v", im)
		}
		l.awaitOneCluster(l.nodes[1:]...)
	})
}

// A slow network spreads the join over seconds. The node is stopped at different points of it, and
// the other member must never see its alerts before its silences and ledger.
func TestInterruptedJoinResumes(t *testing.T) {
	for _, after := range []time.Duration{0, 300 * time.Millisecond, 900 * time.Millisecond, 2 * time.Second} {
		t.Run(after.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLoneNodes(t, 2)
				n := l.nodes[1]
				n.mute(t, "alertname", "Muted")
				n.fire(t, "Muted", "a")
				n.fire(t, "Before", "a")
				time.Sleep(10 * time.Second)
				l.net.Delay("10.0.0.1", "10.0.0.2", 50*time.Millisecond)
				n.askToJoin(joinAt("node1"))
				l.reopen(n)
				time.Sleep(after)
				l.net.Split([]string{"10.0.0.1"}, []string{"10.0.0.2"})
				l.closeNode(n)
				time.Sleep(10 * time.Second)
				l.net.Heal()
				l.start(n)
				l.awaitOneCluster(l.nodes...)
				time.Sleep(time.Minute)
				l.wantNotifications("after the join", map[string]int{"Before": 1, "Muted": 0})
				if im := l.mustJoin(n, joinAt("node1")); im.Silences != 1 || im.Notifications != 1 {
					t.Errorf("result: %+v", im)
				}
			})
		})
	}
}

// After a crash, the last silence is only in the Raft log, and a notification still has its claim.
func TestJoinAfterCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2)
		target, n := l.nodes[0], l.nodes[1]
		l.net.Freeze("10.0.0.100")
		n.fire(t, "InFlight", "a")
		waitFor(t, 10*time.Second, "the claim", func() bool { return n.Machine().View().ClaimCount() == 1 })
		n.askToJoin(joinAt("node1"))
		n.mute(t, "alertname", "Muted")
		synctest.Wait()
		crashed := t.TempDir()
		if err := os.CopyFS(crashed, os.DirFS(n.opts.Settings.DataDir)); err != nil {
			t.Fatal(err)
		}
		_ = n.Close(t.Context()) // reports the notification that it abandons
		l.net.Thaw("10.0.0.100")
		time.Sleep(time.Second)
		before := len(l.inbox.notifications())
		n.opts.Settings.DataDir = crashed
		l.start(n)
		if im := l.mustJoin(n, joinAt("node1")); im.Silences != 1 || im.Notifications != 1 {
			t.Errorf("result: %+v", im)
		}
		n.fire(t, "InFlight", "a")
		time.Sleep(time.Minute)
		if got := len(l.inbox.notifications()) - before; got != 1 || target.Machine().View().ClaimCount() > 0 {
			t.Errorf("the notification in doubt was sent %d more times, want once and no claim left", got)
		}
	})
}

// A machine replaces a dead member at its address, and the follower that admits it fails.
func TestLoneNodeReplacesDeadMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLabWith(t, 5, withTLS)
		_, followers := l.leader()
		n, via := followers[0], followers[1]
		l.closeNode(n)
		s := &n.opts.Settings
		s.DataDir, s.Cluster.Peers, s.Raft.BootstrapExpect = t.TempDir(), nil, 0
		l.start(n)
		time.Sleep(5 * time.Second)
		if result, refusal := n.askToJoin(joinAt(via.ip)); !result.Pending {
			t.Fatal(refusal)
		}
		l.closeNode(via)
		l.mustJoin(n, joinAt(via.ip))
		l.start(via)
		l.awaitOneCluster(l.nodes...)
	})
}

// TestJoinImportsNoNotificationsOfAnotherDestination joins two nodes whose receivers differ only in a secret.
func TestJoinImportsNoNotificationsOfAnotherDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2, func(n *labNode) {
			n.writeConfig(t, labConfig+"        http_config: {authorization: {credentials: key-of-"+n.ip+"}}\n")
		})
		target, n := l.nodes[0], l.nodes[1]
		n.fire(t, "Disk", "a")
		time.Sleep(10 * time.Second)
		request := joinAt("node1")
		request.Token = target.createToken(t, "raft/tokens", `{"ttl_seconds":600,"uses":1}`)
		if im := l.mustJoin(n, request); im.Notifications != 0 {
			t.Errorf("imported %d notification records", im.Notifications)
		}
		time.Sleep(2 * time.Minute)
		var keys []string
		for _, a := range l.inbox.Arrivals() {
			keys = append(keys, a.Header.Get("Authorization"))
		}
		if want := []string{"Bearer key-of-" + n.ip, "Bearer key-of-" + target.ip}; !slices.Equal(keys, want) {
			t.Errorf("notified with %q, want %q", keys, want)
		}
	})
}

// TestOldPermissionsEndWithTheJoin starts requests that the node's previous cluster allows, and
// lets them finish after the join.
func TestOldPermissionsEndWithTheJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2)
		target, n := l.nodes[0], l.nodes[1]
		target.mustDo(t, http.MethodPut, "/api/tocsin/v1/access", `{"anonymous":"none"}`)
		old := n.createToken(t, "tokens", `{"name":"old","role":"admin"}`)
		n.askToJoin(joinAt("node1"))
		l.net.Split([]string{target.ip}, []string{n.ip})
		l.reopen(n)
		time.Sleep(time.Second)

		var wg sync.WaitGroup
		joined := make(chan struct{})
		for _, c := range []struct{ method, path, body, token string }{
			{http.MethodGet, "/api/tocsin/v1/snapshot?consistent=true&stale=true", "", old},
			{http.MethodGet, "/api/tocsin/v1/snapshot", "", old},
			{http.MethodPost, "/api/tocsin/v1/raft/tokens", `{"ttl_seconds":600,"uses":1}`, old},
			{http.MethodPost, "/api/tocsin/v1/tokens", `{"name":"new","role":"admin"}`, old},
			{http.MethodPost, "/api/v2/silences", silenceJSON(), ""},
		} {
			wg.Go(func() {
				r := httptest.NewRequest(c.method, c.path, heldBody{strings.NewReader(c.body), joined})
				r.Header.Set("Content-Type", "application/json")
				if c.token != "" {
					r.Header.Set("Authorization", "Bearer "+c.token)
				}
				w := httptest.NewRecorder()
				if n.Handler().ServeHTTP(w, r); w.Code < 400 {
					t.Errorf("%s %s: status %d", c.method, c.path, w.Code)
				}
			})
		}
		synctest.Wait()
		l.net.Heal()
		l.mustJoin(n, joinAt("node1"))
		close(joined)
		wg.Wait()
	})
}

// heldBody is a request body that cannot be read until release is closed.
type heldBody struct {
	body    *strings.Reader
	release <-chan struct{}
}

func (h heldBody) Read(p []byte) (int, error) {
	<-h.release
	return h.body.Read(p)
}

func TestAcknowledgementsHoldDuringAStalledJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2, func(n *labNode) { n.writeConfig(t, strings.Replace(labConfig, "12h", "1m", 1)) })
		n := l.nodes[1]
		n.fire(t, "Disk", "a")
		time.Sleep(10 * time.Second)
		n.ack(t, "Disk")
		n.askToJoin(joinAt("node1"))
		l.closeNode(l.nodes[0])
		l.reopen(n)
		time.Sleep(5 * time.Minute)
		l.wantNotifications("while the join is stalled", map[string]int{"Disk": 1})
	})
}

func TestStalledJoinFollowsAReinstalledNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneNodes(t, 2)
		target, n := l.nodes[0], l.nodes[1]
		n.mute(t, "alertname", "Muted")
		n.askToJoin(joinAt("node1"))
		target.opts.Settings.DataDir = t.TempDir()
		l.reopen(target)
		l.reopen(n)
		if im := l.mustJoin(n, joinAt("node1")); im.Silences != 1 {
			t.Errorf("result: %+v", im)
		}
		l.awaitOneCluster(l.nodes...)
	})
}
