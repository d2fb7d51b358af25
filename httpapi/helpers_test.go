package httpapi_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/plan"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/service/tally"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/ingest"
)

// node is a Server with fake services.
type node struct {
	losses *ingest.Losses
	// elapsed is added to the clock that n.losses reads.
	elapsed     time.Duration
	opts        httpapi.Options
	registry    *prometheus.Registry
	status      model.Status
	readyErr    error
	leftOut     []string
	reloadErr   error
	reloads     int
	records     *accesstest.Records
	accessStore *access.Store
	// extensions is the text of tocsin.yml.
	extensions []byte
	server     *httpapi.Server
}

// newNode returns a node. change, if not nil, modifies the options first.
func newNode(t *testing.T, change func(*httpapi.Options)) *node {
	t.Helper()
	n := &node{registry: prometheus.NewRegistry(), records: &accesstest.Records{}}
	n.accessStore = access.NewStore(access.StoreOptions{
		Records: func() access.Records { return n.records }, Writer: n.records, Now: time.Now,
		File: func() []byte { return n.extensions },
	})
	self := model.Peer{ID: "id-a", Name: "a", Gossip: "10.0.0.1:9094", Alive: true, Role: model.RoleLeader, Voter: true}
	n.status = model.Status{
		Node:    model.NodeStatus{ID: "id-a", Name: "a", Ready: true, Started: model.At(time.Now())},
		Cluster: model.ClusterStatus{Enabled: true, Status: "ready", Leader: &self, Quorum: model.Quorum{Held: true, Reachable: 3, Voters: 3}},
		Peers:   []model.Peer{self},
		Build:   model.Build{Version: "1.2.3"},
	}
	store := alert.NewStore(alert.Options{})
	f := &fakes{store: store}
	catchUp := func(ctx context.Context) error { return n.opts.Services.CatchUp(ctx) }
	svc := &backend.Services{
		CatchUp: func(context.Context) error { return nil },
		Resends: &oncall.Resends{Dispatcher: f, IsShadow: func() bool { return false }},
		Alerts:  store, Dispatcher: f, PendingDetail: func(string) string { return "" },
		Notes: oncall.NewNotes(func() ack.RecordView { return n.records }, n.records, time.Now),
		Acks:  oncall.NewAcks(ack.NewIndex(func() ack.RecordView { return n.records }, slog.New(slog.DiscardHandler)), n.records, catchUp, time.Now),
		Rotations: oncall.NewRotations(oncall.RotationsOptions{
			Policies: func() map[string]config.Policy { return nil }, CatchUp: catchUp, Now: time.Now,
			Index: oncall.NewOverrideIndex(func() ack.RecordView { return n.records }, time.Now, slog.New(slog.DiscardHandler)),
		}),
		Silences: silences.New(f, catchUp, 0, time.Now),
		Versions: f, Planner: f, Members: f, Joining: fakeJoining{}, Join: fakeJoining{}.Join, Ledger: f, Handovers: func() []model.Handover { return nil }, Tally: func() (tally.Day, error) { return tally.Day{}, nil }, Backups: f, Audit: f, Receivers: f, Heartbeats: noHeartbeats{}, Access: n.accessStore,
		Preview: func(context.Context, dispatcher.PreviewRequest) *model.MessagePreview {
			return new(model.MessagePreview)
		},
		Config:   func() *backend.Config { return nil },
		Status:   func() model.Status { return n.status },
		Revision: func() uint64 { return 0 },
		Reload:   func(context.Context) ([]string, error) { n.reloads++; return n.leftOut, n.reloadErr },
		Ready:    func() error { return n.readyErr },
	}
	logger := slog.New(slog.DiscardHandler)
	n.losses = ingest.NewLosses(func() time.Time { return time.Now().Add(n.elapsed) }, nil)
	svc.Ingester = ingest.New(ingest.Options{
		Decoder: alert.NewDecoder(alert.DecoderOptions{}), Dispatcher: f, Losses: n.losses, ResolveTimeout: svc.ResolveTimeout,
		Registerer: n.registry, Logger: logger, Now: time.Now,
	})
	svc.History = history.NewReader(history.Options{Deliveries: f.Deliveries, Groups: f.Groups, Now: time.Now})
	svc.Why = why.New(why.Options{
		Dispatcher: f, Silence: svc.Silences.Silence, Acks: svc.Acks.Of, Notes: svc.Notes.Of, Teams: svc.Teams,
		History: svc.History, Losses: n.losses.Recent, Status: svc.Status, Logger: logger, Now: time.Now,
	})
	n.opts = httpapi.Options{Services: svc, Gatherer: n.registry, Registerer: n.registry}
	if change != nil {
		change(&n.opts)
	}
	server, err := httpapi.New(n.opts)
	if err != nil {
		t.Fatal(err)
	}
	n.server = server
	return n
}

// do sends one request. Headers are pairs of name and value.
func (n *node) do(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	var r io.Reader
	if body != "" {
		r = strings.NewReader(body)
	}
	req := httptest.NewRequest(method, target, r)
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	n.server.Handler().ServeHTTP(w, req)
	return w
}

// fakes implements the services that these tests do not examine.
type fakes struct {
	store *alert.Store
	// onRead, if set, is called whenever an alert's status is computed, or the groups are listed.
	onRead func()
}

func (f *fakes) Post(a []alert.Alert) alert.PutResult { return f.store.Put(time.Now(), a) }

func (f *fakes) Status(*alert.Alert, time.Time) dispatcher.AlertStatus {
	if f.onRead != nil {
		f.onRead()
	}
	return dispatcher.AlertStatus{State: dispatcher.StateActive}
}

func (f *fakes) Describer(now time.Time) func(*alert.Record) dispatcher.GroupedAlert {
	return func(r *alert.Record) dispatcher.GroupedAlert {
		return dispatcher.GroupedAlert{Alert: r.Load(), Status: new(f.Status(r.Load(), now))}
	}
}

func (f *fakes) Groups(dispatcher.GroupFilter) []dispatcher.GroupView {
	if f.onRead != nil {
		f.onRead()
	}
	return nil
}

func (f *fakes) Outlook(*dispatcher.GroupView) []dispatcher.Outlook          { return nil }
func (f *fakes) MutingIntervals(*route.Route) (by []string, until time.Time) { return nil, until }

func (f *fakes) FailedKeys() map[model.DeliveryKey]model.Millis                    { return nil }
func (f *fakes) Undelivered(func(model.DeliveryKey) bool) []dispatcher.Undelivered { return nil }

func (f *fakes) InhibitedBy(*alert.Alert) (*alert.Alert, int, bool) { return nil, 0, false }
func (f *fakes) RunningConfig() (r dispatcher.RunningConfig)        { return r }
func (f *fakes) Silence(string) (*model.Silence, bool)              { return nil, false }

func (f *fakes) Silences() iter.Seq[*model.Silence]                                 { return func(func(*model.Silence) bool) {} }
func (f *fakes) WriteSilence(context.Context, model.Actor, ...silence.Change) error { return nil }
func (f *fakes) CheckSilence(model.Actor, bool, ...silence.Change) error            { return nil }
func (f *fakes) Active() *model.ConfigVersion                                       { return nil }
func (f *fakes) Version(uint64) (*model.ConfigVersion, bool, error)                 { return nil, false, nil }

func (f *fakes) Export(context.Context, model.Actor, uint64, bool) (*model.ConfigVersion, error) {
	return &model.ConfigVersion{}, nil
}

func (f *fakes) History(int) ([]*model.ConfigVersion, error) { return nil, nil }

func (f *fakes) MainFile() string                            { return "alertmanager.yml" }
func (f *fakes) DifferingFile() string                       { return "" }
func (f *fakes) Masked(*model.ConfigVersion) (string, error) { return "", nil }
func (f *fakes) Check(context.Context, *model.ConfigVersion, model.ConfigSource) config.Problems {
	return nil
}
func (f *fakes) ProbeAll(context.Context)                           {}
func (f *fakes) Audit(model.AuditQuery) ([]model.AuditEntry, error) { return nil, nil }

func (f *fakes) Entries() iter.Seq[*model.Entry] { return func(func(*model.Entry) bool) {} }

func (f *fakes) Schedule() (s model.BackupSchedule, l model.LastBackup)               { return s, l }
func (f *fakes) SetSchedule(context.Context, model.Actor, model.BackupSchedule) error { return nil }
func (f *fakes) Write(context.Context, model.Actor, io.Writer, bool) error            { return nil }
func (f *fakes) Deliveries(model.HistoryQuery) ([]model.Delivery, error)              { return nil, nil }

func (f *fakes) SendTest(context.Context, model.Actor, dispatcher.TestRequest) ([]dispatcher.TestResult, error) {
	return nil, nil
}

func (f *fakes) ReloadFailed() bool { return false }

func (f *fakes) PlanWithKnownFiles(ctx context.Context, v *model.ConfigVersion) (plan.Plan, error) {
	return f.Plan(ctx, v)
}

func (f *fakes) Load(*model.ConfigVersion) (*config.Config, error) { return nil, nil }

func (f *fakes) Objections(context.Context, *model.ConfigVersion) []config.InvalidError {
	return nil
}

func (f *fakes) Plan(context.Context, *model.ConfigVersion) (plan.Plan, error) {
	return plan.Plan{}, nil
}

func (f *fakes) Apply(context.Context, model.Actor, *model.ConfigVersion, uint64, model.ConfigSource) (uint64, error) {
	return 0, errors.New("not in these tests")
}

func (f *fakes) RemovePeer(context.Context, model.Actor, string, bool) (string, error) {
	return "", nil
}

func (f *fakes) Leave(context.Context, model.Actor, bool) (string, error) { return "", nil }

func (f *fakes) TransferLeadership(context.Context, model.Actor, model.NodeID) (string, error) {
	return "", nil
}

func (f *fakes) Restore(context.Context, model.Actor, io.Reader, model.RestoreOptions) (r model.RestoreResult, err error) {
	return r, nil
}

func get(n *node, target string) *httptest.ResponseRecorder { return n.do(http.MethodGet, target, "") }

func (f *fakes) Escalations(*dispatcher.GroupView) []dispatcher.Escalation { return nil }

type noHeartbeats struct{}

func (noHeartbeats) List() (none model.Heartbeats) { return none }
func (noHeartbeats) Beat(_, _ string) error        { return nil }
func (noHeartbeats) Forget(context.Context, model.Actor, string, map[string]string) ([]model.Heartbeat, error) {
	return nil, nil
}

func (noHeartbeats) IsBeat(*alert.Alert) bool { return false }

func (f *fakes) ResendTargets(*dispatcher.GroupView, model.AlertSet, string) []dispatcher.ResendTarget {
	return nil
}
