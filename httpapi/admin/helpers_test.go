package admin_test

import (
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/plan"
	"tocsin/dispatcher/service/silences"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/backend"
)

var now = time.Date(2026, 11, 21, 2, 3, 4, 567_000_000, time.UTC)

// node is an API with fake services.
type node struct {
	status  model.Status
	fake    *fakeServices
	joining fakeJoining
	records accesstest.Records
	groups  []dispatcher.GroupView
	handler http.Handler
	router  *access.Router
	role    access.Role // of the caller
}

func newNode(t *testing.T) *node {
	t.Helper()
	n := &node{fake: &fakeServices{}, status: model.Status{
		Node: model.NodeStatus{
			ID: "id-a", Name: "a", State: model.StateFollower, Ready: true, Started: model.At(now.Add(-time.Hour)),
			Term: 7, Committed: 42, Applied: 41, StateHash: "0000000000000abc", ConfigRev: 2, PendingDeliveries: 1,
			Next: "secret", Joining: true, SeesCluster: true, LastIndex: 9,
		},
		Cluster: model.ClusterStatus{ID: "c1", Enabled: true, Status: "ready", Quorum: model.Quorum{Held: true, Reachable: 2, Voters: 3}},
		Peers: []model.Peer{
			{ID: "id-a", Name: "a", Role: model.RoleVoter, Self: true, Gossip: "10.0.0.1:9094", Raft: "10.0.0.1:9094", API: "10.0.0.1:9093", Alive: true, Voter: true, ConfigRev: 2},
			{ID: "id-b", Name: "b", Role: model.RoleLeader, Gossip: "10.0.0.2:9094", Raft: "10.0.0.2:9094", Alive: true, Voter: true, Version: "1"},
			{ID: "id-c", Name: "c", Role: model.RoleLearner, LastSeen: model.At(now.Add(-time.Minute))},
			{ID: "id-d", Name: "d", Role: model.RoleOutside, Alive: true, Waiting: true},
		},
		Build:        model.Build{Version: "1.2.3"},
		RefusedNodes: []model.RefusedNode{{Address: "secret"}}, AbsentPeers: []string{"secret"},
	}}
	n.status.Cluster.Leader = &n.status.Peers[1]
	keys := access.NewStore(access.StoreOptions{
		Records: func() access.Records { return &n.records }, Writer: &n.records, Now: func() time.Time { return now },
	})
	api := admin.New(&backend.Services{
		History: history.NewReader(history.Options{Deliveries: n.fake.Deliveries, Groups: fakeDispatcher{groups: &n.groups}.Groups, Now: func() time.Time { return now }}),

		Audit: n.fake, Receivers: n.fake, Access: keys, Handovers: func() []model.Handover { return nil },
		Status: func() model.Status { return n.status }, Versions: n.fake, Planner: n.fake, Members: n.fake, Joining: &n.joining, Join: n.joining.Join, Ledger: n.fake, Backups: n.fake,
		Silences: silences.New(noSilences{}, nil, 0, nil), Dispatcher: fakeDispatcher{groups: &n.groups},
		Acks: oncall.NewAcks(
			ack.NewIndex(func() ack.RecordView { return &n.records }, slog.New(slog.DiscardHandler)),
			&n.records, func(context.Context) error { return nil }, func() time.Time { return now },
		),
	}, slog.New(slog.DiscardHandler), func() time.Time { return now })
	api.SetExplainer(n.fake)
	e := echo.New()
	e.IPExtractor = echo.ExtractIPDirect()
	e.HTTPErrorHandler = api.HandleError
	n.router = access.NewRouter(e)
	api.Register(n.router.Group(admin.Path))
	n.handler = e
	return n
}

// do sends one request. Headers are pairs of name and value.
func (n *node) do(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	var r io.Reader
	if body != "" {
		r = strings.NewReader(body)
	}
	req := httptest.NewRequestWithContext(accesstest.WithRole(context.Background(), n.role), method, admin.Path+target, r)
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	n.handler.ServeHTTP(w, req)
	return w
}

func (n *node) expect(t *testing.T, method, target, body string, status int, want string) {
	t.Helper()
	w := n.do(method, target, body)
	if w.Code != status || strings.TrimSuffix(w.Body.String(), "\n") != want {
		t.Errorf("%s %s %s:\ngot  %d %s\nwant %d %s", method, target, body, w.Code, w.Body, status, want)
	}
	if w.Header().Get("Cache-Control") != "no-store" || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("%s %s: headers = %v, want no-store and application/json", method, target, w.Header())
	}
}

// fakeServices implements most of the services. It returns the values of its fields, and records
// the arguments that it receives.
type fakeServices struct {
	versions      []*model.ConfigVersion // the last is active
	problems      config.Problems
	differingFile string
	applied       *model.ConfigVersion
	base          uint64
	err           error
	memberCalls   []string
	entries       []*model.Entry
	deliveries    []model.Delivery
	query         model.HistoryQuery

	auditQuery   model.AuditQuery
	auditEntries []model.AuditEntry

	plan       plan.Plan
	objections []config.InvalidError
	planned    *model.ConfigVersion
	backup     string
	restored   model.RestoreOptions
	schedule   model.BackupSchedule
	probes     int

	running     dispatcher.RunningConfig
	testRequest dispatcher.TestRequest
	testResults []dispatcher.TestResult
}

func (f *fakeServices) RunningConfig() dispatcher.RunningConfig { return f.running }

func (f *fakeServices) SendTest(_ context.Context, _ model.Actor, t dispatcher.TestRequest) ([]dispatcher.TestResult, error) {
	f.testRequest = t
	return f.testResults, f.err
}

func (f *fakeServices) Write(_ context.Context, _ model.Actor, w io.Writer, stale bool) error {
	if f.backup == "" {
		return f.err
	}
	if _, err := io.WriteString(w, f.backup+strings.Repeat("!", map[bool]int{true: 1}[stale])); err != nil {
		return err
	}
	return f.err
}

func (f *fakeServices) Restore(_ context.Context, _ model.Actor, r io.Reader, o model.RestoreOptions) (model.RestoreResult, error) {
	b, err := io.ReadAll(r)
	f.backup, f.restored = string(b), o
	if err == nil {
		err = f.err
	}
	return model.RestoreResult{DryRun: o.DryRun, Cluster: "c1", Index: 7, Created: now, ConfigFrom: 2, ConfigRev: 3, Changes: 1}, err
}

func (f *fakeServices) Schedule() (model.BackupSchedule, model.LastBackup) {
	return f.schedule, model.LastBackup{At: "then", File: "f", Bytes: 5}
}

func (f *fakeServices) SetSchedule(_ context.Context, _ model.Actor, s model.BackupSchedule) error {
	f.schedule = s
	return f.err
}

func (f *fakeServices) Plan(_ context.Context, v *model.ConfigVersion) (plan.Plan, error) {
	f.planned = v
	return f.plan, f.err
}

func (f *fakeServices) ReloadFailed() bool { return false }

func (f *fakeServices) PlanWithKnownFiles(ctx context.Context, v *model.ConfigVersion) (plan.Plan, error) {
	return f.Plan(ctx, v)
}

func (f *fakeServices) Load(*model.ConfigVersion) (*config.Config, error) { return nil, f.err }

func (f *fakeServices) Objections(context.Context, *model.ConfigVersion) []config.InvalidError {
	return f.objections
}

func (f *fakeServices) Active() *model.ConfigVersion {
	if len(f.versions) == 0 {
		return nil
	}
	return f.versions[len(f.versions)-1]
}

func (f *fakeServices) Version(rev uint64) (*model.ConfigVersion, bool, error) {
	for _, v := range f.versions {
		if v.Rev == rev {
			return v, true, nil
		}
	}
	return nil, false, f.err
}

func (f *fakeServices) History(limit int) ([]*model.ConfigVersion, error) {
	var out []*model.ConfigVersion
	for i := len(f.versions) - 1; i >= 0 && len(out) < limit; i-- {
		out = append(out, f.versions[i])
	}
	return out, f.err
}

func (f *fakeServices) Export(context.Context, model.Actor, uint64, bool) (*model.ConfigVersion, error) {
	return f.Active(), f.err
}

func (f *fakeServices) MainFile() string { return "/etc/tocsin/alertmanager.yml" }

func (f *fakeServices) DifferingFile() string { return f.differingFile }

func (f *fakeServices) Masked(v *model.ConfigVersion) (string, error) {
	return strings.ReplaceAll(string(v.YAML), "hunter2", "<secret>"), f.err
}

func (f *fakeServices) Check(context.Context, *model.ConfigVersion, model.ConfigSource) config.Problems {
	return f.problems
}

func (f *fakeServices) Apply(_ context.Context, _ model.Actor, v *model.ConfigVersion, base uint64, _ model.ConfigSource) (uint64, error) {
	f.applied, f.base = v, base
	return 3, f.err
}

func (f *fakeServices) RemovePeer(_ context.Context, _ model.Actor, id string, force bool) (string, error) {
	f.memberCalls = append(f.memberCalls, fmt.Sprint("remove ", id, " ", force))
	return "did it", f.err
}

func (f *fakeServices) TransferLeadership(_ context.Context, _ model.Actor, to model.NodeID) (string, error) {
	f.memberCalls = append(f.memberCalls, "transfer "+string(to))
	return "handed over", f.err
}

func (f *fakeServices) Leave(_ context.Context, _ model.Actor, force bool) (string, error) {
	f.memberCalls = append(f.memberCalls, fmt.Sprint("leave ", force))
	return "left", f.err
}

func (f *fakeServices) ProbeAll(context.Context) { f.probes++ }

func (f *fakeServices) Audit(q model.AuditQuery) ([]model.AuditEntry, error) {
	f.auditQuery = q
	return f.auditEntries, f.err
}

func (f *fakeServices) Entries() iter.Seq[*model.Entry] {
	return func(yield func(*model.Entry) bool) {
		for _, e := range f.entries {
			if !yield(e) {
				return
			}
		}
	}
}

func (f *fakeServices) Deliveries(q model.HistoryQuery) ([]model.Delivery, error) {
	f.query = q
	return slices.DeleteFunc(slices.Clone(f.deliveries), func(d model.Delivery) bool { return q.Keep != nil && !q.Keep(d.Key) }), f.err
}

func version(rev uint64, yaml string) *model.ConfigVersion {
	v := &model.ConfigVersion{
		Rev: rev, YAML: []byte(yaml), Author: "anna", Comment: "because",
		Stamp:     model.Millis(now.UnixMilli()),
		Templates: []model.ConfigFile{{Name: "a.tmpl", Text: []byte(`{{ define "a" }}x{{ end }}`)}},
	}
	v.SHA256 = v.Sum()
	return v
}

// noSilences is a silence store that is empty.
type noSilences struct{ silences.Storage }

func (noSilences) Silences() iter.Seq[*model.Silence] { return func(func(*model.Silence) bool) {} }

// fakeDispatcher implements only Groups and RunningConfig.
type fakeDispatcher struct {
	backend.Dispatcher
	groups *[]dispatcher.GroupView
}

func (d fakeDispatcher) Groups(dispatcher.GroupFilter) []dispatcher.GroupView { return *d.groups }

func (fakeDispatcher) RunningConfig() dispatcher.RunningConfig { return dispatcher.RunningConfig{} }
