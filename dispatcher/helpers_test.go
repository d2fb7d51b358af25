package dispatcher_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/timeinterval"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// rig is a cluster of dispatchers in a synctest bubble, with one ledger and one receiver that
// records its messages. All times in tests count from zero, when the rig was created.
type rig struct {
	t        *testing.T
	zero     time.Time
	ledger   *ledger
	gossip   *gossip
	overlays []*nodeOverlays
	nodes    []*node
	silences *silences

	// starts counts the nodes created, and provides their boot counts.
	starts uint64
	// killed holds the nodes that were killed.
	killed []*node

	mu       sync.Mutex
	notified []notification
	// respond returns the result of the receiver's nth request, counted from 1. If it is nil, all
	// succeed.
	respond func(ctx context.Context, n int, m *notify.Message) notify.Result
	// requests holds the time of each request.
	requests []time.Duration
}

// notification is a message that a receiver accepted.
type notification struct {
	at               time.Duration
	node             model.NodeID
	receiver         string
	firing, resolved string
	reason           model.Reason
	id               string
	degraded         bool
	alerts           []notify.MessageAlert
	groupKey         string
	groupLabels      alert.Labels
	routeLabels      map[string]string
}

func (t notification) String() string {
	s := fmt.Sprintf("%v %s", t.at, t.receiver)
	if t.firing != "" {
		s += " firing " + t.firing
	}
	if t.resolved != "" {
		s += " resolved " + t.resolved
	}
	return s
}

type node struct {
	// losses holds the dropped alerts that `tocsin why` reports.
	losses []model.Loss

	*dispatcher.Dispatcher
	rig      *rig
	id       model.NodeID
	ledger   *nodeLedger
	overlays *nodeOverlays
	store    *alert.Store
	// shift is how far the node's wall clock is ahead.
	shift atomic.Int64
	reg   *prometheus.Registry
	ran   chan struct{}
	// respond overrides the rig's responder for this node. gone is set once the node's requests no
	// longer arrive.
	respond func(ctx context.Context, n int, m *notify.Message) notify.Result
	gone    atomic.Bool
	// connect runs on the delivery's own goroutine, between the grant and the first attempt.
	connect func()
	// changes is the node's history, or nil.
	changes *event.History
}

// option modifies the options of a node before it is created.
type option func(*dispatcher.Options)

// withRig runs a test with a rig of n nodes.
func withRig(t *testing.T, n int, yaml string, f func(r *rig), opts ...option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, zero: time.Now(), ledger: newLedger(), gossip: newGossip(), silences: &silences{}}
		r.ledger.config = 1
		r.silences.changed = func() {
			for _, n := range r.nodes {
				n.SilencesChanged()
			}
		}
		for i := range n {
			r.add(i, n, opts...)
		}
		defer func() {
			for _, n := range r.nodes {
				n.stop()
			}
			for _, n := range r.killed {
				ctx, cancel := context.WithCancel(context.Background())
				cancel()
				_ = n.Stop(ctx)
				<-n.ran
			}
		}()
		for _, n := range r.nodes {
			n.apply(1, yaml)
		}
		f(r)
	})
}

func (r *rig) add(i, of int, opts ...option) *node {
	n := &node{
		rig: r, id: model.NodeID(fmt.Sprintf("n%d", i)), store: alert.NewStore(alert.Options{}),
		ledger: &nodeLedger{ledger: r.ledger, rank: i, of: of, reachable: of, voters: of},
		reg:    prometheus.NewRegistry(),
	}
	n.overlays = &nodeOverlays{gossip: r.gossip, node: n.id, received: make(map[model.NodeID]map[model.DeliveryKey]model.Overlay), all: &r.overlays}
	r.overlays = append(r.overlays, n.overlays)
	var log io.Writer = io.Discard
	if os.Getenv("RIG_LOG") != "" {
		log = os.Stderr
	}
	o := dispatcher.Options{
		Ledger: n.ledger, Peers: n.ledger, Overlay: n.overlays, Store: n.store, Node: n.id,
		Outbox: &outboxHandle{outboxFile: newOutboxFile()}, Claims: r.ledger.claims, Entries: r.ledger.all,
		Silences: silence.NewSilencer(func() silence.View { return r.silences.view() }).Register(n.reg),
		Now:      n.now, Registerer: n.reg,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", n.id),
	}
	r.starts++
	o.BootCount = r.starts
	for _, f := range opts {
		f(&o)
	}
	n.changes = o.History
	n.Dispatcher = dispatcher.New(o)
	n.run()
	r.nodes = append(r.nodes, n)
	return n
}

func (n *node) run() {
	n.ran = make(chan struct{})
	go func() {
		defer close(n.ran)
		_ = n.Run(context.Background())
	}()
}

func (n *node) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		n.rig.t.Errorf("stop %s: %v", n.id, err)
	}
	<-n.ran
}

func (n *node) now() time.Time { return time.Now().Add(time.Duration(n.shift.Load())) }

// secondFile separates the text of alertmanager.yml from that of tocsin.yml.
const secondFile = "\n# tocsin.yml\n"

// teamFile separates the text of tocsin.yml from the file of the team db.
const teamFile = "\n# db.yml\n"

// apply applies a configuration. A receiver gets one integration for each of its webhooks.
func (n *node) apply(rev uint64, yaml string) {
	n.rig.t.Helper()
	yaml, tocsin, extended := strings.Cut(yaml, secondFile)
	c, err := amconfig.Load(yaml)
	if err != nil {
		n.rig.t.Fatalf("load configuration: %v", err)
	}
	tree, err := route.New(c.Route)
	if err != nil {
		n.rig.t.Fatal(err)
	}
	intervals := make(map[string][]timeinterval.TimeInterval)
	for _, ti := range c.TimeIntervals {
		intervals[ti.Name] = ti.TimeIntervals
	}
	s := dispatcher.Setup{
		Rev: rev, Routes: tree, InhibitRules: c.InhibitRules,
		Intervals: timeinterval.NewIntervener(intervals), Receivers: make(map[string][]dispatcher.Integration),
	}
	if extended {
		tocsin, db, hasTeam := strings.Cut(tocsin, teamFile)
		version := &model.ConfigVersion{YAML: []byte(yaml), Tocsin: []byte(tocsin)}
		if hasTeam {
			version.Teams = []model.ConfigFile{{Name: "db", Text: []byte(db)}}
		}
		whole, err := config.Load(version, config.Options{})
		if err != nil {
			n.rig.t.Fatal(err)
		}
		s.Routes, s.Extensions = whole.Routes, whole.Extensions
		if hasTeam {
			c, s.Template = whole.Upstream, whole.Template
		}
	}
	for _, rc := range c.Receivers {
		for i, w := range rc.WebhookConfigs {
			s.Receivers[rc.Name] = append(s.Receivers[rc.Name], &webhook{node: n, receiver: rc.Name, index: i, twin: w.URL == twinURL, failing: w.URL == failingURL, resolved: w.SendResolved()})
		}
	}
	if err := n.ApplySetup(s); err != nil {
		n.rig.t.Fatal(err)
	}
}

// webhook is an integration that records its messages in the rig.
type webhook struct {
	node     *node
	receiver string
	index    int
	twin     bool
	failing  bool
	resolved bool
}

// twinURL gives a webhook the identity of a twin of the receiver's first webhook.
const twinURL = "http://localhost/twin"

// failingURL makes a webhook fail every request.
const failingURL = "http://localhost/failing"

func (w *webhook) Identity() string {
	if w.twin {
		return fmt.Sprintf("webhook/0-%d", w.index)
	}
	return fmt.Sprintf("webhook/%d", w.index)
}

func (w *webhook) SendResolved() bool  { return w.resolved }
func (w *webhook) CountFailure(string) {}

func (w *webhook) CountNotification() {
	if w.node.connect != nil {
		w.node.connect()
	}
}

func (w *webhook) Send(ctx context.Context, m *notify.Message) notify.Result {
	r := w.node.rig
	r.mu.Lock()
	r.requests = append(r.requests, time.Since(r.zero))
	n, answer := len(r.requests), r.respond
	r.mu.Unlock()
	if w.node.gone.Load() {
		<-ctx.Done()
		return notify.Result{Err: ctx.Err()}
	}
	if err := m.Check(); err != nil {
		return notify.Result{Err: err, Unsent: true, Retryable: true}
	}
	if w.failing {
		return notify.Result{Err: errRefused, Retryable: true}
	}
	if w.node.respond != nil {
		answer = w.node.respond
	}
	data := model.Data{{Key: "n", Int: int64(n), Kind: model.DatumInt}}
	if answer != nil {
		res := answer(ctx, n, m)
		if res.Err != nil {
			return res
		}
		if res.Data != nil {
			data = res.Data
		}
	}
	var firing, resolved []string
	for _, a := range m.Alerts {
		if name := a.Alert.Labels.Get("alertname"); a.Resolved {
			resolved = append(resolved, name)
		} else {
			firing = append(firing, name)
		}
	}
	if !w.resolved {
		resolved = nil
	}
	slices.Sort(firing)
	slices.Sort(resolved)
	r.mu.Lock()
	defer r.mu.Unlock()
	name := w.receiver
	if w.index > 0 {
		name += fmt.Sprint("/", w.index)
	}
	r.notified = append(r.notified, notification{
		at: time.Since(r.zero), node: w.node.id, receiver: name, firing: strings.Join(firing, ","), resolved: strings.Join(resolved, ","),
		reason: m.Reason, id: m.DeliveryID, degraded: m.Degraded, alerts: m.Alerts, groupKey: m.GroupKey,
		groupLabels: m.GroupLabels, routeLabels: m.RouteLabels,
	})
	return notify.Result{Data: data}
}

var errRefused = errors.New("connection refused")

// until sleeps until d after zero, and then waits until all goroutines are blocked.
func (r *rig) until(d time.Duration) {
	time.Sleep(d - time.Since(r.zero))
	synctest.Wait()
}

// expect checks the notifications so far, in the order of time, and then clears them.
func (r *rig) expect(lines ...string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var got []string
	for _, t := range r.notified {
		got = append(got, t.String())
	}
	if !slices.Equal(got, lines) {
		r.t.Fatalf("at %v notified\n\t%s\nwant\n\t%s", time.Since(r.zero), strings.Join(got, "\n\t"), strings.Join(lines, "\n\t"))
	}
	r.notified = nil
}

// last returns the newest notification.
func (r *rig) last() notification {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.notified) == 0 {
		r.t.Fatal("nothing was notified")
	}
	return r.notified[len(r.notified)-1]
}

// sleeps returns a responder that succeeds after d.
func sleeps(d time.Duration) func(context.Context, int, *notify.Message) notify.Result {
	return func(ctx context.Context, _ int, _ *notify.Message) notify.Result {
		select {
		case <-time.After(d):
			return notify.Result{}
		case <-ctx.Done():
			return notify.Result{Err: context.Cause(ctx), Retryable: true}
		}
	}
}

// fire posts alerts that fire for an hour from now. Each spec is an alertname with optional labels,
// such as "a" or "b sev=critical".
func (n *node) fire(specs ...string) { n.post(time.Hour, specs...) }

// resolve posts alerts that end now.
func (n *node) resolve(specs ...string) { n.post(0, specs...) }

func (n *node) post(duration time.Duration, specs ...string) {
	var batch []alert.Alert
	for _, s := range specs {
		batch = append(batch, newAlert(s, n.startOf(s, duration), n.now().Add(duration), n.now()))
	}
	res := n.Post(batch)
	n.changes.AddPost("10.1.0.7", &res)
}

// startOf returns the start of the stored alert while it fires, and otherwise now.
func (n *node) startOf(spec string, duration time.Duration) time.Time {
	a := newAlert(spec, n.now(), n.now(), n.now())
	if r, ok := n.store.Get(a.Hash); ok {
		if old := r.Load(); !old.Resolved(n.now()) || duration == 0 {
			return alert.Time(old.StartsAt)
		}
	}
	return n.now()
}

func newAlert(spec string, starts, ends, updated time.Time) alert.Alert {
	a := alert.FromLabels(alert.NewLabels(labelsOf(spec)))
	a.StartsAt, a.EndsAt, a.UpdatedAt = alert.Nanos(starts), alert.Nanos(ends), alert.Nanos(updated)
	return a
}

func labelsOf(spec string) map[string]string {
	fields := strings.Fields(spec)
	m := map[string]string{"alertname": fields[0]}
	for _, f := range fields[1:] {
		k, v, _ := strings.Cut(f, "=")
		m[k] = v
	}
	return m
}

func (r *rig) fire(specs ...string) {
	for _, n := range r.nodes {
		n.fire(specs...)
	}
}

func (r *rig) resolve(specs ...string) {
	for _, n := range r.nodes {
		n.resolve(specs...)
	}
}

// silences holds the replicated silences of a rig.
type silences struct {
	// changed is called after each change.
	changed func()

	mu  sync.Mutex
	rev uint64
	all map[string]*model.Silence
	log *model.SilenceLog
}

func (s *silences) put(id, name string, from, to time.Time, rule ...model.Pair) {
	defer s.changed()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rev++
	next := map[string]*model.Silence{id: {
		ID: id, Rev: s.rev, MatcherSets: [][]model.Matcher{{{Name: "alertname", Value: name}}},
		StartsAt: model.Millis(from.UnixMilli()), EndsAt: model.Millis(to.UnixMilli()), CreatedBy: "ann", Comment: "new disks", Annotations: rule,
	}}
	for k, v := range s.all {
		if k != id {
			next[k] = v
		}
	}
	s.all, s.log = next, cmp.Or(s.log, new(model.SilenceLog)).Append(next[id])
}

func (s *silences) view() silence.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return silenceView{s.rev, s.all, s.log}
}

type silenceView struct {
	rev uint64
	all map[string]*model.Silence
	log *model.SilenceLog
}

func (v silenceView) SilenceRev() uint64 { return v.rev }

func (v silenceView) SilenceLog() *model.SilenceLog { return v.log }

func (v silenceView) Silences() iter.Seq[*model.Silence] {
	return func(yield func(*model.Silence) bool) {
		for _, s := range v.all {
			if !yield(s) {
				return
			}
		}
	}
}

// simple returns a configuration with one receiver and the given group_wait, group_interval and
// repeat_interval.
func simple(wait, interval, repeat string) string {
	return fmt.Sprintf(`
route:
  receiver: hook
  group_by: [job]
  group_wait: %s
  group_interval: %s
  repeat_interval: %s
receivers:
- name: hook
  webhook_configs:
  - url: http://localhost/
`, wait, interval, repeat)
}

// sort orders simultaneous notifications by receiver, because they are sent concurrently.
func (r *rig) sort() {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.SortStableFunc(r.notified, func(a, b notification) int {
		if a.at != b.at {
			return int(a.at - b.at)
		}
		return strings.Compare(a.receiver, b.receiver)
	})
}

// notifications returns a copy of the notifications that have not been cleared.
func (r *rig) notifications() []notification {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.notified)
}

func (r *rig) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notified = nil
}

// requestTimes returns the time of each request, successful or not.
func (r *rig) requestTimes() []time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.requests)
}

// allGroups selects all groups.
var allGroups = dispatcher.GroupFilter{}

// loseQuorum takes the quorum from the node.
func (n *node) loseQuorum() {
	n.rig.ledger.mu.Lock()
	frozen := maps.Clone(n.rig.ledger.entries)
	n.rig.ledger.mu.Unlock()
	n.ledger.mu.Lock()
	defer n.ledger.mu.Unlock()
	n.ledger.lost, n.ledger.frozen = n.now(), frozen
}

// regainQuorum restores the quorum, and merges the overlays that the node wrote meanwhile.
func (n *node) regainQuorum() {
	n.ledger.restore()
	n.overlays.drain(n.rig.ledger)
}

func replaceOnce(s, old, by string) string { return strings.Replace(s, old, by, 1) }
