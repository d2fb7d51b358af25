package dispatcher_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// withHistory gives a node a history of changes.
func withHistory(o *dispatcher.Options) { o.History = statelog.New(o.Now, nil) }

// explain returns the output of `tocsin why` on this node for the matchers.
func (n *node) explain(acknowledged *acks, matchers ...string) string {
	n.cluster.t.Helper()
	ms, err := match.Parse(matchers)
	if err != nil {
		n.cluster.t.Fatal(err)
	}
	var out strings.Builder
	answer := n.explainer(acknowledged).Ask(ms)
	if err := answer.Write(&out, time.UTC); err != nil {
		n.cluster.t.Fatal(err)
	}
	return strings.Replace(out.String(), "Time zone: UTC\n", "", 1)
}

func (n *node) explainer(acknowledged *acks) *why.Explainer {
	index := ack.NewIndex(func() ack.RecordView { return acknowledged }, slog.New(slog.DiscardHandler))
	return why.New(why.Options{
		Acks:            index.Of,
		PendingSilences: silence.NewSilencer(n.cluster.silences.view).Pending,
		Losses:          func() []model.Loss { return n.losses },
		LastRefused:     func() (time.Time, string) { return n.refusedAt, "10.1.0.9" },
		Notes:           func(string) []*model.Note { return nil },
		Dispatcher:      n.Dispatcher, Changes: n.changes, Status: n.status, Now: n.now, Logger: slog.New(slog.DiscardHandler),
		Silence: func(id string) (*model.Silence, bool) {
			for s := range n.cluster.silences.view().Silences() {
				if s.ID == id {
					return s, true
				}
			}
			return nil, false
		},
		History: history.NewReader(history.Options{
			Deliveries: n.deliveries, Groups: n.Groups, Acks: index.All, Silences: silence.NewSilencer(n.cluster.silences.view),
			Versions: &n.versions, Changes: n.changes, Now: n.now,
		}),
	})
}

// deliveries returns the whole delivery history, including what this node sent without a quorum.
func (n *node) deliveries(q model.HistoryQuery) ([]model.Delivery, error) {
	stats := n.cluster.ledger.stats()
	entries := append(stats.history, stats.ends...)
	for _, g := range n.Groups(dispatcher.GroupFilter{Resolved: true}) {
		for _, integration := range []string{"webhook/0", "webhook/1"} {
			for _, o := range n.overlays.Overlays(model.DeliveryKey{Group: g.LedgerKey, Receiver: g.Receiver, Integration: integration}) {
				entries = append(entries, o.Delivery)
			}
		}
	}
	entries = slices.DeleteFunc(entries, func(d model.Delivery) bool { return d.Outcome == 0 })
	slices.SortStableFunc(entries, func(a, b model.Delivery) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(b.Key.Integration, a.Key.Integration))
	})
	for i := range entries {
		entries[i].Seq = uint64(len(entries) - i)
	}
	entries = slices.DeleteFunc(entries, func(d model.Delivery) bool { return d.Seq <= q.After || q.Before != 0 && d.Seq >= q.Before })
	return entries[:min(len(entries), q.Limit)], nil
}

// versionList holds the configuration versions that a node has applied, newest first.
type versionList struct {
	mu  sync.Mutex
	all []*model.ConfigVersion
}

func (l *versionList) add(v *model.ConfigVersion) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append([]*model.ConfigVersion{v}, l.all...)
}

func (l *versionList) Active() *model.ConfigVersion {
	all, _ := l.History(0)
	return all[0]
}

func (l *versionList) History(int) ([]*model.ConfigVersion, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all, nil
}

func (l *versionList) Version(rev uint64) (*model.ConfigVersion, bool, error) {
	all, _ := l.History(0)
	return all[slices.IndexFunc(all, func(v *model.ConfigVersion) bool { return v.Rev == rev })], true, nil
}

// status returns the parts of the node's status that a story needs.
func (n *node) status() model.Status {
	s := model.Status{Peers: []model.Peer{{ID: "n0", Name: "mon1"}, {ID: "n1", Name: "mon2"}}, Partner: n.partner}
	if !n.PausedUntil().IsZero() {
		s.Node.Paused = "This node waits for a quorum."
	}
	return s
}

const whyConf = `
route:
  receiver: team
  group_by: [alertname]
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 4h
  routes:
  - matchers: [severity="info"]
    receiver: quiet
  - matchers: [team="shop"]
    receiver: shop
    routes:
    - matchers: [severity="critical"]
      receiver: pager
      continue: true
    - matchers: [severity=~"critical|warning"]
      receiver: shop
    - receiver: shop
  - matchers: [team="often"]
    repeat_interval: 5m
  - matchers: [team="office"]
    receiver: team
    mute_time_intervals: [weekends]
  - matchers: [team="day"]
    receiver: team
    active_time_intervals: [office-hours]
inhibit_rules:
- source_matchers: [alertname="NodeDown"]
  target_matchers: [severity="warning"]
  equal: [instance]
- source_matchers: [alertname="ApiDown"]
  target_matchers: [severity="warning"]
  equal: [cluster, zone]
time_intervals:
- name: weekends
  time_intervals: [{weekdays: [saturday, sunday]}]
- name: office-hours
  time_intervals: [{weekdays: ['monday:friday'], times: [{start_time: '08:00', end_time: '17:00'}]}]
receivers:
- name: quiet
- name: team
  webhook_configs: [{url: 'http://localhost/'}]
- name: shop
  webhook_configs: [{url: 'http://localhost/', send_resolved: false}]
- name: pager
  webhook_configs: [{url: 'http://localhost/'}, {url: 'http://localhost/'}]
`

var updateWhy = flag.Bool("update", false, "write testdata/why.txt")

// TestWhy compares the output of `tocsin why` in each situation with testdata/why.txt. The nodes
// are real dispatchers. The bubble starts at midnight on Saturday, 2000-01-01.
func TestWhy(t *testing.T) {
	const file = "testdata/why.txt"
	text, err := os.ReadFile(file)
	if err != nil && !*updateWhy {
		t.Fatal(err)
	}
	wants := make(map[string]string)
	for section := range strings.SplitSeq("\n"+string(text), "\n# ") {
		name, output, _ := strings.Cut(section, "\n")
		wants[name] = strings.Trim(output, "\n")
	}
	var all strings.Builder
	for _, c := range slices.Concat(whyCases, rotationWhyCases()) {
		t.Run(c.name, func(t *testing.T) {
			acknowledged := &acks{}
			withCluster(t, max(1, c.nodes), cmp.Or(c.conf, whyConf), func(tc *testCluster) {
				if c.withAcks != nil {
					c.withAcks(tc, acknowledged)
				} else {
					c.scenario(tc)
				}
				if c.acked != "" {
					acknowledged.set(acknowledged.recordFor(tc, 8*time.Hour, c.acked))
				}
				got := strings.Trim(tc.nodes[0].explain(acknowledged, c.matchers...), "\n")
				fmt.Fprintf(&all, "# %s\n\n%s\n\n", c.name, got)
				if want := wants[c.name]; got != want && !*updateWhy {
					t.Errorf("got\n%s\nwant\n%s", got, want)
				}
			}, withHistory, acknowledged.use)
		})
	}
	if *updateWhy {
		if err := os.WriteFile(file, []byte(all.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

type whyCase struct {
	name     string
	nodes    int
	conf     string
	scenario func(*testCluster)
	// withAcks replaces scenario in a case that acknowledges alerts along the way.
	withAcks func(*testCluster, *acks)
	// acked is an alert that is acknowledged at the time of the query.
	acked    string
	matchers []string
}

// failsWith returns a responder that always fails with this text.
func failsWith(text string) func(context.Context, int, *notify.Message) notify.Result {
	return func(context.Context, int, *notify.Message) notify.Result {
		return notify.Result{Err: errors.New(text), Retryable: true}
	}
}

// An alert starts after its arrival if the sender's clock is ahead, or if the sender gave only an end.
func TestWhyShowsNotificationsBeforeTheStart(t *testing.T) {
	for _, ahead := range []time.Duration{minute, time.Hour} {
		t.Run(ahead.String(), func(t *testing.T) {
			withCluster(t, 1, whyConf, func(tc *testCluster) {
				n := tc.nodes[0]
				res := n.Post([]alert.Alert{newAlert("DiskFull", n.now().Add(ahead), n.now().Add(time.Hour), n.now())})
				n.changes.AddPost("10.1.0.7", &res)
				for _, at := range []time.Duration{10 * minute, 2 * time.Hour} { // firing, then over
					tc.sleepUntil(at)
					if got := n.explain(&acks{}, `alertname="DiskFull"`); !strings.Contains(got, "00:00:30  Webhook notified: 1 firing") {
						t.Errorf("after %v, the notification is missing from\n%s", at, got)
					}
				}
			}, withHistory)
		})
	}
}

// The history can't tell which deliveries belong together while an alert's start is in the future.
func TestWhyShowsEveryIntegrationBeforeTheStart(t *testing.T) {
	oneByOne := func(ctx context.Context, n int, m *notify.Message) notify.Result {
		return succeedsAfter(time.Duration(n)*sec)(ctx, n, m)
	}
	for name, c := range map[string]struct {
		respond func(context.Context, int, *notify.Message) notify.Result
		want    []string
	}{
		"sent":   {oneByOne, []string{"Webhook notified", "Webhook 2 notified"}},
		"failed": {failsWith("no such file"), []string{"Webhook failed", "Webhook 2 failed", "no such file"}},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 1, whyConf, func(tc *testCluster) {
				tc.breakReceiver("pager", 0, time.Hour, c.respond)
				n := tc.nodes[0]
				end := n.now().Add(time.Hour)
				res := n.Post([]alert.Alert{newAlert("DiskFull team=shop severity=critical", end, end, n.now())})
				n.changes.AddPost("10.1.0.7", &res)
				tc.sleepUntil(minute)
				got := n.explain(&acks{}, `alertname="DiskFull"`)
				for _, want := range c.want {
					if !strings.Contains(got, want) {
						t.Errorf("%q is missing from\n%s", want, got)
					}
				}
			}, withHistory)
		})
	}
}

// The member who hands over may be escalated to in the same millisecond, as the next second line.
func TestEscalationAtTheHandover(t *testing.T) {
	conf := replaceOnce(rotationConfig("escalate: [{after: 19m50s, to: second}]", ""), "[bob, cem]", "[cem, ann]")
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.sleepUntil(ms / 2)
		tc.fire("a")
		tc.sleepUntil(21 * minute)
		if got := tc.sentTo("ann"); len(got) != 2 {
			t.Errorf("ann got %q, want two notifications", got)
		}
	}, withHistory)
}

// The timer is recorded with an alert that the next tick drops. It keeps running for its successor.
func TestWhyPredictsAnEscalationAfterAnAlertWasReplaced(t *testing.T) {
	withCluster(t, 1, rotationConfig("escalate: [{after: 15m, to: second}]", ""), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.fire("b")
		tc.resolve("a")
		tc.sleepUntil(minute + time.Second)
		if got := tc.nodes[0].explain(&acks{}, `alertname="b"`); !strings.Contains(got, "00:15:10  Escalates to receiver bob") {
			t.Errorf("the escalation to bob is missing from\n%s", got)
		}
	}, withHistory)
}

// A node that has not seen an alert end tells the story of its latest run, even if that is still open.
func TestWhyPrefersAnOpenRunToAnEarlierOne(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h")
	withCluster(t, 1, conf, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.resolve("a")
		tc.sleepUntil(5 * minute)
		tc.fire("a", "b")
		tc.sleepUntil(6 * minute)
		tc.resolve("a")
		tc.sleepUntil(7 * minute)
		tc.restartAll(conf, withHistory)
		tc.sleepUntil(8 * minute)
		if got := tc.nodes[0].explain(&acks{}, `alertname="a"`); !strings.Contains(got, "2 firing") {
			t.Errorf("the story is not that of the second run:\n%s", got)
		}
	}, withHistory)
}

// A group notices the end of a silence at its next tick, or never if it is reloaded first.
func TestWhyOmitsASilenceThatEndedBeforeTheAlert(t *testing.T) {
	conf := simpleConfig("10s", "2m", "5m")
	for _, reloads := range []bool{false, true} {
		withCluster(t, 1, conf, func(tc *testCluster) {
			tc.fire("a host=1", "a host=2")
			tc.silences.put("s", "a", tc.t0.Add(minute), tc.t0.Add(3*minute))
			tc.sleepUntil(3*minute + sec)
			if reloads {
				tc.nodes[0].apply(1, conf)
			}
			tc.resolve("a host=2")
			time.Sleep(sec)
			tc.fire("a host=2")
			tc.sleepUntil(15 * minute)
			if got := tc.nodes[0].explain(&acks{}, `host="2"`); strings.Contains(got, "Silenced") || !strings.Contains(got, "in its group") {
				t.Errorf("reload %v: got\n%swant the repeats, and no silence", reloads, got)
			}
		}, withHistory)
	}
}

// A node records no arrival of a firing that it learns of from other nodes.
func TestWhyDoesNotDateAnAlertByItsPreviousFiring(t *testing.T) {
	withCluster(t, 1, whyConf, func(tc *testCluster) {
		n := tc.nodes[0]
		for _, start := range []time.Duration{0, 20 * minute} {
			tc.sleepUntil(start)
			res := n.Post([]alert.Alert{newAlert("a", n.now(), n.now().Add(minute), n.now())})
			if start == 0 {
				n.changes.AddPost("10.1.0.7", &res)
			}
		}
		tc.sleepUntil(30 * minute)
		if got := n.explain(&acks{}, `alertname="a"`); !strings.Contains(got, "00:20:00  Started firing") {
			t.Errorf("the story does not begin with the second firing:\n%s", got)
		}
	}, withHistory)
}

func TestWhyShowsDescriptionAndRunbook(t *testing.T) {
	withCluster(t, 1, whyConf, func(tc *testCluster) {
		n := tc.nodes[0]
		a := newAlert("a", n.now(), n.now().Add(time.Hour), n.now())
		a.Annotations = alert.NewAnnotations(map[string]string{"description": "The disk\nis full.", "runbook_url": "https://example.org/disk"})
		n.Post([]alert.Alert{a})
		tc.sleepUntil(minute)
		if got, want := n.explain(&acks{}, `alertname="a"`), "\nDescription: The disk is full.\nRunbook: https://example.org/disk\n"; !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}, withHistory)
}

// A restore revives an expired silence with its old start. A node that did not see the gap must not
// suggest that the silence was ignored.
func TestWhyExplainsAPageBeforeARestoredSilence(t *testing.T) {
	withCluster(t, 1, whyConf, func(tc *testCluster) {
		const note = "The silence was not in effect on the sending node"
		explain := func() string {
			return strings.Join(strings.Fields(tc.nodes[0].explain(&acks{}, `alertname="a"`)), " ")
		}
		tc.fire("a")
		tc.sleepUntil(minute)
		tc.silences.put("s", "a", time.Now(), tc.t0.Add(time.Hour))
		if got := explain(); strings.Contains(got, note) {
			t.Errorf("a page before the silence has the note:\n%s", got)
		}
		tc.silences.put("s", "a", tc.t0, tc.t0.Add(time.Hour))
		if got := explain(); !strings.Contains(got, note) {
			t.Errorf("want %q in\n%s", note, got)
		}
	}, withHistory)
}

func TestWhyDoesNotSayThatARejectedSenderGetsThrough(t *testing.T) {
	for _, c := range []struct {
		sender    string
		refusedAt time.Duration
		want      bool
	}{{"10.1.0.9", minute, false}, {"10.1.0.9", -minute, true}, {"10.1.0.7", minute, false}, {"10.1.0.7", -minute, true}} {
		withCluster(t, 1, whyConf, func(tc *testCluster) {
			n := tc.nodes[0]
			n.changes.AddPost(c.sender, &alert.PutResult{})
			n.refusedAt = tc.t0.Add(c.refusedAt)
			tc.sleepUntil(2 * minute)
			if got := n.explain(&acks{}, `alertname="PgDown"`); strings.Contains(got, "Alerts do come in") != c.want {
				t.Errorf("%+v:\n%s", c, got)
			}
		}, withHistory)
	}
}
