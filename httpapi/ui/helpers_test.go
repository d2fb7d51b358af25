package ui_test

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/labstack/echo/v4"
	"golang.org/x/net/html"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/service/tally"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/ui"
)

var now = time.Date(2026, 11, 21, 2, 3, 4, 0, time.UTC)

// node implements the services behind a UI.
type node struct {
	groups   []dispatcher.GroupView
	outlook  map[string][]dispatcher.Outlook // by receiver
	silences []*model.Silence
	config   *model.ConfigVersion
	status   model.Status

	// groupsCalls counts the calls of Groups.
	groupsCalls   atomic.Int64
	silencesCalls atomic.Int64
	outlookCalls  atomic.Int64
	// groupsGate, if not nil, blocks Groups until it is closed.
	groupsGate chan struct{}
	// revision is the revision of the state.
	revision     atomic.Uint64
	mutedBy      []string
	inhibitor    *alert.Alert
	running      dispatcher.RunningConfig
	changes      *statelog.Log
	versions     []*model.ConfigVersion
	history      []model.Delivery // newest first
	entries      []*model.Entry
	heartbeats   model.Heartbeats
	escalations  []dispatcher.Escalation
	auditEntries []model.AuditEntry
	// pendingDetail is the audit detail of every silence's change without a quorum.
	pendingDetail string
	// resends holds the requests for a resend that the ledger has stored.
	resends []model.Resend
	// resendRefusal, if set, refuses a resend to any integration.
	resendRefusal *dispatcher.ResendRefusal
	// escalatingReceiver, if set, is the only receiver that has the escalations.
	escalatingReceiver string
	// role is the caller's role. writeErr, if set, is returned by every write. undoURL is the URL
	// that reverts the last change.
	role     access.Role
	writeErr error
	undoURL  string
	// teams are the configured teams. If gate is set, it identifies the caller instead of role.
	teams config.Teams
	gate  func(*access.Router) *access.Gate
	// store knows only the limits of the teams, and the alerts that count toward them.
	store *alert.Store
	// records stores the acknowledgements and notes.
	records accesstest.Records
	// silenceWrites and tests count the calls of WriteSilence and SendTest.
	silenceWrites int
	tests         atomic.Int64
	// catchUp and limits are those of the handlers that are created afterwards.
	catchUp func(context.Context) error
	limits  silence.Limits
	// toast is the browser's cookie.
	toast atomic.Pointer[http.Cookie]
}

func (n *node) Groups(dispatcher.GroupFilter) []dispatcher.GroupView {
	n.groupsCalls.Add(1)
	if n.groupsGate != nil {
		<-n.groupsGate
	}
	return n.groups
}

func (n *node) Outlook(g *dispatcher.GroupView) []dispatcher.Outlook {
	n.outlookCalls.Add(1)
	return slices.Clone(n.outlook[g.Receiver]) // the views modify it
}

func (n *node) MutingIntervals(*route.Route) (by []string, until time.Time) {
	return n.mutedBy, now.Add(5 * time.Hour)
}

func (n *node) InhibitedBy(*alert.Alert) (by *alert.Alert, rule int, ok bool) {
	return n.inhibitor, 0, n.inhibitor != nil
}

func (n *node) RunningConfig() dispatcher.RunningConfig { return n.running }

func (n *node) Version(rev uint64) (*model.ConfigVersion, bool, error) {
	for _, v := range n.versions {
		if v.Rev == rev {
			return v, true, nil
		}
	}
	return nil, false, nil
}

func (n *node) Check(context.Context, *model.ConfigVersion, model.ConfigSource) config.Problems {
	return nil
}

func (n *node) Apply(context.Context, model.Actor, *model.ConfigVersion, uint64, model.ConfigSource) (uint64, error) {
	return 0, errors.New("the web UI does not change the configuration")
}

// SendTest reports success for the first integration, and failure for the others.
func (n *node) SendTest(_ context.Context, _ model.Actor, t dispatcher.TestRequest) ([]dispatcher.TestResult, error) {
	n.tests.Add(1)
	ids, ok := n.running.Integrations[t.Receiver]
	if !ok {
		return nil, dispatcher.ErrNoReceiver
	}
	out := make([]dispatcher.TestResult, len(ids))
	for i, id := range ids {
		if out[i].Integration = id; i > 0 {
			out[i].Result.Err = errors.New("401 no such key")
		}
	}
	return slices.DeleteFunc(out, func(r dispatcher.TestResult) bool { return t.Integration != "" && r.Integration != t.Integration }), nil
}

// SignIn accepts only the token "right".
func (n *node) SignIn(_ *http.Request, secret string) (*http.Cookie, error) {
	if secret != "right" {
		return nil, &model.Error{Kind: model.ErrUnauthenticated, Message: "unknown token"}
	}
	return &http.Cookie{Name: "session", Value: "x"}, nil
}

func (n *node) SignOut(*http.Request) (*http.Cookie, error) {
	return &http.Cookie{Name: "session", MaxAge: -1}, nil
}

func (n *node) ProviderLink(string) (provider, link string) { return "", "" }

func (n *node) StartSignIn(http.ResponseWriter, *http.Request, string) (string, error) {
	return "", model.ErrUnauthenticated
}

func (n *node) FinishSignIn(http.ResponseWriter, *http.Request) (access.SignInResult, error) {
	return access.SignInResult{}, model.ErrUnauthenticated
}

func (n *node) History(int) ([]*model.ConfigVersion, error) { return n.versions, nil }

// Deliveries returns the history entries that match q.
func (n *node) Deliveries(q model.HistoryQuery) ([]model.Delivery, error) {
	matches := func(want, have string) bool { return want == "" || want == have }
	var out []model.Delivery
	for _, d := range n.history {
		if q.NoPings && d.Key.Group == model.PingGroup {
			continue
		}
		if matches(q.Group, d.Key.Group) && matches(q.Receiver, d.Key.Receiver) && matches(q.Integration, d.Key.Integration) && (q.Outcome == 0 || q.Outcome == d.Outcome) {
			out = append(out, d)
		}
	}
	return out[:min(len(out), q.Limit)], nil
}

// numberedDeliveries pages through n.history, and gives each entry with a Seq a distinct one.
func (n *node) numberedDeliveries(q model.HistoryQuery) (page []model.Delivery, _ error) {
	for i, d := range n.history {
		if d.Seq != 0 {
			d.Seq = uint64(len(n.history) - i)
		}
		if len(page) < q.Limit && (d.Seq == 0 && q.Before == 0 || q.After < d.Seq && d.Seq < q.Before) {
			page = append(page, d)
		}
	}
	return page, nil
}

// silenceList implements history.Silences.
type silenceList struct{ *node }

func (l silenceList) Matching(ls alert.Labels) []*model.Silence {
	return slices.DeleteFunc(slices.Clone(l.silences), func(s *model.Silence) bool {
		matches, _ := silence.Matcher(s)
		return !matches(ls)
	})
}

func (l silenceList) Silence(id string) *model.Silence {
	for _, s := range l.silences {
		if s.ID == id {
			return s
		}
	}
	return nil
}

func (n *node) Silences() iter.Seq[*model.Silence] {
	n.silencesCalls.Add(1)
	return func(yield func(*model.Silence) bool) {
		for _, s := range n.silences {
			if !yield(s) {
				return
			}
		}
	}
}

func (n *node) Active() *model.ConfigVersion { return n.config }

func (n *node) Silence(id string) (*model.Silence, bool) {
	for _, s := range n.silences {
		if s.ID == id {
			return s, true
		}
	}
	return nil, false
}

// WriteSilence applies a change, unless n.writeErr is set.
func (n *node) WriteSilence(_ context.Context, _ model.Actor, changes ...silence.Change) error {
	p := changes[0]
	if n.writeErr != nil {
		return n.writeErr
	}
	n.silenceWrites++
	for i, s := range n.silences {
		if changed := *s; s.ID == p.Expire {
			changed.EndsAt = p.At - 1
			n.silences[i] = &changed
		}
	}
	if p.Put.ID != "" {
		n.silences = append(slices.DeleteFunc(n.silences, func(s *model.Silence) bool { return s.ID == p.Put.ID }), &p.Put)
	}
	return nil
}

func (n *node) CheckSilence(model.Actor, bool, ...silence.Change) error { return nil }

// newNode returns a member of a three-node cluster without alerts.
func newNode() *node {
	peer := func(name string) model.Peer {
		return model.Peer{ID: model.NodeID("id-" + name), Name: name, Role: model.RoleVoter, Self: name == "a", Alive: true, Voter: true}
	}
	return &node{
		role:    access.Operator,
		store:   alert.NewStore(alert.Options{}),
		catchUp: func(context.Context) error { return nil },
		config:  &model.ConfigVersion{Rev: 4},
		outlook: map[string][]dispatcher.Outlook{"team": {{
			Integration: "slack/1a2b", Last: now.Add(-3 * time.Minute), Notified: true, Next: now.Add(time.Hour),
		}}},
		status: model.Status{
			Node:    model.NodeStatus{Name: "a"},
			Cluster: model.ClusterStatus{Quorum: model.Quorum{Held: true, Reachable: 3, Voters: 3}},
			Peers:   []model.Peer{peer("a"), peer("b"), peer("c")},
			Build:   model.Build{Version: "1.2.3"},
		},
	}
}

// countedStatus returns n.status with the counts that a real node derives from its peers.
func (n *node) countedStatus() model.Status {
	s := n.status
	s.Cluster.Quorum.CountVoters(s.Peers)
	return s
}

func millis(d time.Duration) model.Millis { return model.Millis(now.Add(d).UnixMilli()) }

// add puts an alert into a group of its own for the receiver "team". Labels are given as
// "DiskFull severity=critical instance=db1".
func (n *node) add(labels, summary string, ago time.Duration) *dispatcher.GroupedAlert {
	set := map[string]string{}
	for i, text := range strings.Fields(labels) {
		name, value, _ := strings.Cut(text, "=")
		if i == 0 {
			name, value = "alertname", text
		}
		set[name] = value
	}
	a := alert.FromLabels(alert.NewLabels(set))
	a.StartsAt = now.Add(-ago).UnixNano()
	a.Annotations = alert.NewAnnotations(map[string]string{"summary": summary})
	key := maps.Clone(set)
	delete(key, alert.SeverityLabel)
	g := dispatcher.GroupView{
		Key: "{}:" + labels, LedgerKey: "{}:" + labels, Labels: alert.NewLabels(key), Receiver: "team",
		Alerts: []dispatcher.GroupedAlert{{Alert: &a, Status: &dispatcher.AlertStatus{State: dispatcher.StateActive}, Receivers: []string{"team"}}},
	}
	n.groups = append(n.groups, g)
	return &g.Alerts[0]
}

func (n *node) Audit(q model.AuditQuery) ([]model.AuditEntry, error) {
	return slices.DeleteFunc(slices.Clone(n.auditEntries), func(e model.AuditEntry) bool { return !q.Matches(&e) }), nil
}

// suppress marks an alert as suppressed.
func suppress(a *dispatcher.GroupedAlert, s dispatcher.AlertStatus) {
	s.State = dispatcher.StateSuppressed
	a.Status = &s
}

// handler returns the handler of the UI.
func (n *node) handler(tb testing.TB) http.Handler {
	tb.Helper()
	clock := func() time.Time { return now }
	acks := ack.NewIndex(func() ack.RecordView { return &n.records }, slog.New(slog.DiscardHandler))
	notes := oncall.NewNotes(func() ack.RecordView { return &n.records }, &n.records, clock)
	past := history.NewReader(history.Options{
		Deliveries: n.numberedDeliveries, Groups: n.Groups, Acks: acks.All, Notes: notes.All, Silences: silenceList{n}, Records: n.records.Records, Versions: n, Changes: n.changes, Now: clock,
	})
	explainer := why.New(why.Options{
		Notes: notes.Of,
		Acks:  acks.Of, Dispatcher: n, Silence: n.Silence, History: past, Changes: n.changes, Status: n.countedStatus,
		Logger: slog.New(slog.DiscardHandler), Now: clock,
	})
	silenceService := silences.New(n, n.catchUp, 0, clock)
	silenceService.Limits = func() silence.Limits { return n.limits }
	p, err := ui.New(&backend.Services{
		Preview: func(context.Context, dispatcher.PreviewRequest) *model.MessagePreview {
			return new(model.MessagePreview)
		},
		Why: explainer, History: past, Notes: notes, Dispatcher: n, Versions: n, Receivers: n, Ledger: n, Audit: n, Heartbeats: fakeHeartbeats{node: n},
		Resends:  n.newResends(acks),
		Silences: silenceService, Alerts: n.store,
		Acks: oncall.NewAcks(acks, &n.records, n.catchUp, clock),
		Rotations: oncall.NewRotations(oncall.RotationsOptions{
			Policies: func() map[string]config.Policy { return n.running.Policies },
			Index:    oncall.NewOverrideIndex(func() ack.RecordView { return &n.records }, clock, slog.New(slog.DiscardHandler)),
			Writer:   &n.records, IsPending: func(string) bool { return !n.status.Cluster.Quorum.Held },
			CatchUp: func(context.Context) error { return nil }, Now: clock,
		}),
		Tally: n.tally().Read, Config: func() *backend.Config { return &backend.Config{Teams: n.teams} },
		PendingDetail: func(string) string { return n.pendingDetail },
		Revision:      n.revision.Load, Status: n.countedStatus, IsShadow: n.status.Node.Shadow != nil,
	}, n, "", slog.New(slog.DiscardHandler), clock)
	if err != nil {
		tb.Fatal(err)
	}
	e := echo.New()
	router := access.NewRouter(e)
	e.Use(func(next echo.HandlerFunc) echo.HandlerFunc {
		if n.gate != nil {
			return n.gate(router).Middleware(next)
		}
		return func(c echo.Context) error {
			ctx := access.WithActor(accesstest.WithRole(c.Request().Context(), n.role), model.Actor{Name: "token:ann"})
			c.SetRequest(c.Request().WithContext(ctx))
			return next(c)
		}
	})
	e.Use(n.keepToast)
	p.Register(router)
	router.Handle("GET /api/groups", p.ListGroups, access.Policy{Role: access.Viewer})
	return e
}

// keepToast stores and sends the cookie with the toast, as a browser does.
func (n *node) keepToast(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		if cookie := n.toast.Load(); cookie != nil && cookie.MaxAge > 0 {
			c.Request().AddCookie(cookie)
		}
		err := next(c)
		if cookie, parseErr := http.ParseSetCookie(c.Response().Header().Get("Set-Cookie")); parseErr == nil && cookie.Name == "tocsin_toast" {
			n.toast.Store(cookie)
		}
		return err
	}
}

// submit posts a form, and follows the redirect if there is one.
func submit(t *testing.T, h http.Handler, target, form string) page {
	t.Helper()
	w := post(h, target, form)
	if w.Code == http.StatusSeeOther {
		w = get(h, "/"+strings.TrimPrefix(w.Header().Get("Location"), "./"))
	}
	return parsePage(t, w)
}

func get(h http.Handler, target string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, target, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// post sends a form as a browser does.
func post(h http.Handler, target, form string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodPost, target, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// page is a parsed response.
type page struct {
	t    *testing.T
	body string
	root *html.Node
}

func (n *node) page(t *testing.T, target string) page {
	t.Helper()
	return parsePage(t, get(n.handler(t), target))
}

func parsePage(t *testing.T, w *httptest.ResponseRecorder) page {
	t.Helper()
	root, err := html.Parse(strings.NewReader(w.Body.String()))
	if err != nil {
		t.Fatal(err)
	}
	return page{t, w.Body.String(), root}
}

// all returns the elements that match a selector: a class, #id or <tag>.
func (p page) all(selector string) []*html.Node {
	var out []*html.Node
	for e := range p.root.Descendants() {
		if e.Type != html.ElementNode {
			continue
		}
		if id, ok := strings.CutPrefix(selector, "#"); ok && attr(e, "id") == id || selector == "<"+e.Data+">" || strings.Contains(" "+attr(e, "class")+" ", " "+selector+" ") {
			out = append(out, e)
		}
	}
	return out
}

func attr(e *html.Node, name string) string {
	for _, a := range e.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

// text returns the text of an element, with whitespace collapsed.
func text(e *html.Node) string {
	var b strings.Builder
	for d := range e.Descendants() {
		if slices.Contains([]string{"br", "dd", "div", "li", "p", "td", "th"}, d.Data) {
			b.WriteByte(' ')
		}
		if d.Type == html.TextNode {
			b.WriteString(d.Data)
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// expectText checks that the first element that matches the selector contains each of wants.
func (p page) expectText(selector string, wants ...string) {
	p.t.Helper()
	found := p.all(selector)
	if len(found) == 0 {
		p.t.Errorf("no element matches %s", selector)
		return
	}
	for _, want := range wants {
		if got := text(found[0]); !strings.Contains(got, want) {
			p.t.Errorf("text of %s = %q, want it to contain %q", selector, got, want)
		}
	}
}

func (n *node) Escalations(g *dispatcher.GroupView) []dispatcher.Escalation {
	if n.escalatingReceiver != "" && n.escalatingReceiver != g.Receiver {
		return nil
	}
	return n.escalations
}

func (n *node) Entries() iter.Seq[*model.Entry] { return slices.Values(n.entries) }

// tally returns a Tally of n.history, which it numbers, and of n.auditEntries.
func (n *node) tally() *tally.Tally {
	return tally.New(tally.Options{
		Deliveries: func(q model.HistoryQuery) ([]model.Delivery, error) {
			from := len(n.history) - int(min(q.Before-1, uint64(len(n.history))))
			page := slices.Clone(n.history[from:min(len(n.history), from+q.Limit)])
			for i := range page {
				page[i].Seq = uint64(len(n.history) - from - i)
			}
			return page, nil
		},
		Unmerged: func(model.HistoryQuery) []model.Delivery { return nil },
		Audit:    n.Audit, Now: func() time.Time { return now },
	})
}

// Describer says that every silence mutes every alert.
func (n *node) Describer(time.Time) func(*alert.Record) dispatcher.GroupedAlert {
	var status dispatcher.AlertStatus
	for _, s := range n.silences {
		status.SilencedBy = append(status.SilencedBy, s.ID)
	}
	return func(r *alert.Record) dispatcher.GroupedAlert {
		return dispatcher.GroupedAlert{Alert: r.Load(), Status: &status}
	}
}

// The web UI does not call these methods.

func (n *node) Masked(*model.ConfigVersion) (string, error) { return "", nil }
func (n *node) MainFile() string                            { return "" }
func (n *node) Export(context.Context, model.Actor, uint64, bool) (*model.ConfigVersion, error) {
	return nil, nil
}
func (n *node) DifferingFile() string { return "" }
func (n *node) ReloadFailed() bool    { return false }

func (n *node) Objections(context.Context, *model.ConfigVersion) []config.InvalidError { return nil }

// fakeHeartbeats lists the node's heartbeats. If there are any, every alert feeds them.
type fakeHeartbeats struct {
	backend.Heartbeats
	node *node
}

func (f fakeHeartbeats) List() model.Heartbeats {
	all := f.node.heartbeats
	all.Heartbeats = slices.Clone(all.Heartbeats)
	return all
}

func (f fakeHeartbeats) IsBeat(*alert.Alert) bool { return len(f.node.heartbeats.Heartbeats) > 0 }
