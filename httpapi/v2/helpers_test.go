package v2_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/alertmanager/featurecontrol"
	"github.com/prometheus/alertmanager/matcher/compat"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/ingest"
	v2 "tocsin/httpapi/v2"
)

// now is the fixed time of all tests.
var now = time.Date(2026, 11, 21, 2, 3, 4, 567_000_000, time.UTC)

func TestMain(m *testing.M) {
	flags, err := featurecontrol.NewFlags(slog.New(slog.DiscardHandler), "")
	if err != nil {
		panic(err)
	}
	compat.InitFromFlags(slog.New(slog.DiscardHandler), flags)
	m.Run()
}

// node is an API with fake services, and a real alert store and decoder.
type node struct {
	store    *alert.Store
	disp     *fakeDispatcher
	silences *fakeSilences
	status   model.Status
	config   *backend.Config
	services *backend.Services
	handler  http.Handler
	zone     *time.Location
}

func newNode(tb testing.TB) *node {
	tb.Helper()
	n := &node{
		store:    alert.NewStore(alert.Options{}),
		silences: &fakeSilences{all: map[string]*model.Silence{}},
		status:   threeNodes(),
		zone:     time.UTC,
		config: &backend.Config{
			Original: func() string { return "route:\n  receiver: team-x\n# <secret>\n" }, ResolveTimeout: 5 * time.Minute,
			Receivers: []backend.Receiver{
				{Name: "team-x", Labels: map[string]string{"name": "team-x", "owner": "x"}},
				{Name: "team-y", Labels: map[string]string{"name": "team-y", "owner": "y"}},
				{Name: "unused", Labels: map[string]string{"name": "unused"}},
			},
		},
	}
	n.disp = &fakeDispatcher{store: n.store, status: map[uint64]dispatcher.AlertStatus{}}
	clock := func() time.Time { return now.In(n.zone) }
	cfg := func() *backend.Config { return n.config }
	logger := slog.New(slog.DiscardHandler)
	svc := &backend.Services{
		Alerts: n.store, Dispatcher: n.disp, Status: func() model.Status { return n.status }, Config: cfg,
		Silences: silences.New(n.silences, func(context.Context) error { return nil }, 4000, clock),
	}
	svc.Ingester = ingest.New(ingest.Options{
		Decoder: alert.NewDecoder(alert.DecoderOptions{Stored: n.store}), Dispatcher: n.disp, ResolveTimeout: svc.ResolveTimeout, Logger: logger, Now: clock,
	})
	api := v2.New(svc, logger, clock)
	e := echo.New()
	e.HTTPErrorHandler = api.HandleError
	api.Register(access.NewRouter(e).Group("/api/v2"))
	n.services, n.handler = svc, e
	return n
}

func threeNodes() model.Status {
	return model.Status{
		Node:    model.NodeStatus{Name: "b", Started: model.At(now.Add(-time.Hour))},
		Cluster: model.ClusterStatus{Enabled: true, Status: "ready"},
		Peers:   []model.Peer{{Name: "a", Gossip: "10.0.0.1:9094"}, {Name: "b", Gossip: "10.0.0.2:9094", Alive: true}, {Name: "c", Gossip: "10.0.0.3:9094", Alive: true}},
		Build:   model.Build{Version: "0.1.0", Revision: "abc", Branch: "main", BuildUser: "me", BuildDate: "today", GoVersion: "go1.26"},
	}
}

// do sends one request. Headers are pairs of name and value.
func (n *node) do(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	var r io.Reader
	if body != "" {
		r = strings.NewReader(body)
	}
	req := httptest.NewRequest(method, target, r)
	if method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Del(headers[i])
		if headers[i+1] != "" {
			req.Header.Set(headers[i], headers[i+1])
		}
	}
	w := httptest.NewRecorder()
	n.handler.ServeHTTP(w, req)
	return w
}

// put stores alerts, given as label lists such as "alertname=A,severity=w".
func (n *node) put(labels ...string) {
	for i, text := range labels {
		a := alert.FromLabels(labelsOf(text))
		a.Annotations = alert.NewAnnotations(map[string]string{"summary": fmt.Sprintf("It is \"%d\" <b>", i)})
		a.StartsAt = alert.Nanos(now.Add(-time.Minute))
		a.EndsAt = alert.Nanos(now.Add(4 * time.Minute))
		a.UpdatedAt = alert.Nanos(now.Add(-time.Second))
		n.store.Put(now, []alert.Alert{a})
	}
}

func labelsOf(text string) alert.Labels {
	m := map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		if name, value, ok := strings.Cut(pair, "="); ok {
			m[name] = value
		}
	}
	return alert.NewLabels(m)
}

// fakeDispatcher routes alerts of severity "both" to two receivers, and all other alerts to team-x.
// An alert is active unless it has an entry in the status map.
type fakeDispatcher struct {
	backend.Dispatcher // nil; API v2 calls only the methods below

	store  *alert.Store
	status map[uint64]dispatcher.AlertStatus
	groups []dispatcher.GroupView
	// running is the result of RunningConfig.
	running dispatcher.RunningConfig
	// statusCalls counts the calls of Status.
	statusCalls int
}

func (d *fakeDispatcher) Post(alerts []alert.Alert) alert.PutResult { return d.store.Put(now, alerts) }

func (d *fakeDispatcher) RunningConfig() dispatcher.RunningConfig { return d.running }

func (d *fakeDispatcher) Status(a *alert.Alert, _ time.Time) dispatcher.AlertStatus {
	d.statusCalls++
	if st, ok := d.status[a.Fingerprint]; ok {
		return st
	}
	return dispatcher.AlertStatus{State: dispatcher.StateActive}
}

var oneReceiver, twoReceivers = []string{"team-x"}, []string{"team-y", "team-x"}

func (d *fakeDispatcher) Describer(now time.Time) func(*alert.Record) dispatcher.GroupedAlert {
	return func(r *alert.Record) dispatcher.GroupedAlert {
		a := dispatcher.GroupedAlert{Alert: r.Load(), Status: new(d.Status(r.Load(), now)), Receivers: oneReceiver}
		if a.Alert.Labels.Get("severity") == "both" {
			a.Receivers = twoReceivers
		}
		return a
	}
}

// Groups applies the filter to the groups that the test has set.
func (d *fakeDispatcher) Groups(f dispatcher.GroupFilter) []dispatcher.GroupView {
	var out []dispatcher.GroupView
	for _, g := range d.groups {
		if !f.Receiver(g.Receiver) {
			continue
		}
		var kept []dispatcher.GroupedAlert
		for _, a := range g.Alerts {
			if f.Alert == nil || f.Alert(a.Alert, d.Status(a.Alert, time.Time{})) {
				kept = append(kept, a)
			}
		}
		g.Alerts = kept
		if len(kept) > 0 {
			out = append(out, g)
		}
	}
	return out
}

// suppress sets the status of an alert.
func (d *fakeDispatcher) suppress(labels string, st dispatcher.AlertStatus) {
	st.State = dispatcher.StateSuppressed
	d.status[labelsOf(labels).Fingerprint()] = st
}

// fakeSilences is an in-memory silence store that can fail writes.
type fakeSilences struct {
	mu  sync.Mutex
	all map[string]*model.Silence
	rev uint64
	// writeErrs holds the errors for the next writes. beforeWrite runs before each write.
	writeErrs   []error
	beforeWrite func()
	changes     []silence.Change
}

func (f *fakeSilences) Silence(id string) (*model.Silence, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s, ok := f.all[id]
	return s, ok
}

// Silences yields the largest ID first, an order that no response should have.
func (f *fakeSilences) Silences() iter.Seq[*model.Silence] {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Collect(maps.Values(f.all))
	slices.SortFunc(all, func(a, b *model.Silence) int { return cmp.Compare(b.ID, a.ID) })
	return slices.Values(all)
}

func (f *fakeSilences) WriteSilence(_ context.Context, _ model.Actor, changes ...silence.Change) error {
	p := changes[0]
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.beforeWrite != nil {
		f.beforeWrite()
	}
	f.changes = append(f.changes, p)
	if len(f.writeErrs) > 0 {
		err := f.writeErrs[0]
		f.writeErrs = f.writeErrs[1:]
		return err
	}
	if p.Put.ID != "" && p.BaseRev != 0 && f.all[p.Put.ID].Rev != p.BaseRev {
		return fmt.Errorf("propose: %w", &model.Error{Kind: model.ErrConflict})
	}
	f.rev++
	if old := f.all[p.Expire]; old != nil {
		ended := *old
		ended.EndsAt, ended.UpdatedAt, ended.Rev = p.At, p.At, f.rev
		ended.StartsAt = min(ended.StartsAt, p.At)
		f.all[p.Expire] = &ended
	}
	if p.Put.ID != "" {
		s := p.Put
		s.Rev = f.rev
		f.all[s.ID] = &s
	}
	return nil
}

func (f *fakeSilences) CheckSilence(model.Actor, bool, ...silence.Change) error { return nil }

// insert stores a silence without validation.
func (f *fakeSilences) insert(s model.Silence) {
	f.rev++
	s.Rev = f.rev
	f.all[s.ID] = &s
}

func millis(d time.Duration) model.Millis { return model.Millis(now.Add(d).UnixMilli()) }

func sorted(words []string) string {
	slices.Sort(words)
	return strings.Join(words, " ")
}

func fingerprintOf(labels string) string { return fmt.Sprintf("%016x", labelsOf(labels).Fingerprint()) }
