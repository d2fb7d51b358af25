package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/cluster/partner"
	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/rollout"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/doctor"
)

// Cluster is the part of *cluster.Node that a Reporter uses.
type Cluster interface {
	Status() model.Status
	Now() time.Time
}

// Admission describes which nodes may join. *enroll.CA implements it.
type Admission interface {
	UsesExternalCertificates() bool
	JoinPolicy() model.JoinPolicy
}

// Dispatcher is the part of *dispatcher.Dispatcher that this package uses.
type Dispatcher interface {
	DefersToPeers() bool
	DegradedSince() time.Time
	HasTakenOver() bool
	Overflows() []model.Loss
	PausedUntil() time.Time
	Pending() int
	Pings() []model.Ping
	SharedGroups() (home, away []alert.Labels)
	SlowSends() []dispatcher.SlowSend
	StartDelayEnd() time.Time
}

// Configs is the part of *rollout.Manager that this package uses.
type Configs interface {
	// Running returns the configuration that the node runs, or nil.
	Running() *config.Config
	Teams() config.Teams
	FileStatus() rollout.FileStatus
}

// PartnerLink is the part of *partner.Link that this package uses.
type PartnerLink interface {
	Status() (*model.PartnerStatus, partner.Terms)
}

// ReporterOptions configures a [Reporter]. All fields are required.
type ReporterOptions struct {
	Cluster    Cluster
	Admission  Admission
	Dispatcher Dispatcher
	Configs    Configs
	Partner    PartnerLink
	// History reads the delivery history from disk.
	History func(model.HistoryQuery) ([]model.Delivery, error)
	// RejectedSenders returns the senders whose alerts were recently rejected, newest first.
	RejectedSenders func() []apitypes.AlertSender
	// TLSProblem describes why --cluster.tls-config is unusable, or returns "".
	TLSProblem func() string
	Build      model.Build
	// Started is the start time of the process, and StartDelay is --dispatch.start-delay.
	Started    time.Time
	StartDelay time.Duration
	// Now is the wall clock of the machine, without the cluster's correction.
	Now    func() time.Time
	Logger *slog.Logger
}

// Reporter describes the condition of a node. It is safe for concurrent use.
type Reporter struct {
	opts ReporterOptions
	// failing is the result of the last call of failingIntegrations by Run, or nil.
	failing atomic.Pointer[[]doctor.FailingIntegration]
}

// NewReporter returns a Reporter.
func NewReporter(o ReporterOptions) *Reporter { return &Reporter{opts: o} }

// refreshInterval is how often Run reads the delivery history and checks for a cluster.
const refreshInterval = 10 * time.Second

// Run keeps the warnings about failing integrations current, and logs why the node sends no
// notifications or has no cluster. It returns nil when ctx is done.
func (r *Reporter) Run(ctx context.Context) error {
	if until := r.opts.Dispatcher.StartDelayEnd(); !until.IsZero() {
		r.opts.Logger.Info(r.delayed(until))
	}
	// The loops are separate because reading the history hangs if the disk does.
	var wg sync.WaitGroup
	wg.Go(func() { r.sayWithoutCluster(ctx) })
	poll(ctx, func() { r.failing.Store(new(r.failingIntegrations())) })
	wg.Wait()
	return nil
}

// poll calls f every refreshInterval until ctx is done.
func poll(ctx context.Context, f func()) {
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			f()
		}
	}
}

// status is the node and its cluster, as the API answers it.
func (r *Reporter) Status() model.Status {
	s := r.opts.Cluster.Status()
	s.Build = r.opts.Build
	s.Node.Started = model.At(r.opts.Started)
	s.Node.PendingDeliveries, s.Node.DegradedSince = r.opts.Dispatcher.Pending(), model.At(r.opts.Dispatcher.DegradedSince())
	s.Node.PausedUntil, s.Node.Paused = model.At(r.pausedUntil()), r.paused()
	s.Partner = r.partnerStatus()
	s.Node.Warnings = r.warnings(&s)
	if s.Node.State == model.StateWaiting {
		s.Node.NoCluster = withNext(r.withoutCluster(s.Node.Waiting), s.Node.Next)
	}
	s.Node.Waiting = withNext(s.Node.Waiting, s.Node.Next)
	return s
}

// warnings are what else is wrong with this node. Whoever may read them need not know
// who posts alerts.
func (r *Reporter) warnings(s *model.Status) (all []string) {
	for _, p := range s.AbsentPeers {
		all = append(all, fmt.Sprintf("--cluster.peer: %s; correct it, or remove it if that machine is gone", p))
	}
	for _, n := range s.RefusedNodes {
		all = append(all, fmt.Sprintf("a node at %s wants to join the cluster and is refused: %s", n.Address, withNext(n.Reason, doctor.RefusedNodeFix(n.Next))))
	}
	if !r.opts.Admission.UsesExternalCertificates() {
		all = append(all, joinWarnings(r.opts.Admission.JoinPolicy(), r.opts.Cluster.Now())...)
	}
	if p := s.Partner; p != nil && p.TakenOver {
		all = append(all, "partner "+p.Name+" is not heard, so this cluster notifies its alerts, too; if it still runs, they come twice; `tocsin doctor` says why")
	}
	all = append(all, r.opts.Configs.Teams().SkippedFiles()...)
	if problem := r.opts.TLSProblem(); problem != "" {
		all = append(all, problem)
	}
	if refused := len(r.opts.RejectedSenders()); refused > 0 {
		all = append(all, fmt.Sprintf("addresses whose posts of alerts were refused in the last 5 minutes: %d; "+
			"no one is notified of their alerts; `tocsin doctor` names them, and what to do", refused))
	}
	for _, p := range r.opts.Dispatcher.Pings() {
		if p.Held != "" {
			all = append(all, fmt.Sprintf("no pings go to %s, so it will page: %s", p.Receiver, p.Held))
		}
	}
	return append(all, r.deliveryWarnings()...)
}

// warnings are a sentence for each.
func (r *Reporter) deliveryWarnings() (all []string) {
	found := r.failing.Load()
	if found == nil {
		return nil
	}
	for _, f := range *found {
		all = append(all, fmt.Sprintf("nothing gets through to %s/%s since %s, %d times; it is tried again; `tocsin deliveries --outcome failed` says why",
			f.Receiver, f.Integration, f.Since.UTC().Format(time.DateTime+" UTC"), f.Times))
	}
	return all
}

// What a node is good for that has no cluster, and what people read of it.

var (
	// errWaiting and errOutside are why a node is not ready to take alerts.
	errWaiting = errors.New("this node waits to become a member of a cluster")
	errOutside = errors.New("this node is no member of its cluster any more, and leaves notifications to the others")
)

// readiness is an error while alerts had better go to other nodes, and while a rolling
// update must not go on. A node that pages by its own file is ready, because where
// nodes are started one after the other the next would never come. It is not while it
// learns of a cluster, which it joins or which refuses it, nor before it has its vote there:
// the update would take down the majority. A node that was a member is ready only while it pages, which it does
// when it reaches no other that has a quorum: then it may be all that is left.
func (r *Reporter) Ready() error {
	s := r.opts.Cluster.Status()
	pages := !r.opts.Dispatcher.DegradedSince().IsZero() && !r.opts.Dispatcher.DefersToPeers() && r.opts.Configs.Running() != nil
	if s.Node.Joining {
		return fmt.Errorf("%w: it waits for the newest state, and for its vote", errWaiting)
	}
	switch s.Node.State {
	case model.StateWaiting:
		if !pages || s.Node.SeesCluster {
			return fmt.Errorf("%w: it waits for %s", errWaiting, cmp.Or(s.Node.Waiting, "the others"))
		}
	case model.StateRemoved, model.StateLeftBehind:
		if !pages {
			return errOutside
		}
	}
	return nil
}

// withoutCluster is what people read of a node that has no cluster and waits for what
// waiting says.
func (r *Reporter) withoutCluster(waiting string) string {
	return "This node has no cluster. " + r.pagesBy() + ". It waits for: " + cmp.Or(waiting, "the others") + "."
}

// withNext adds the next step to a text, as a sentence of its own.
func withNext(text, next string) string {
	if next == "" {
		return text
	}
	return strings.TrimSuffix(text, ".") + ". " + strings.ToUpper(next[:1]) + next[1:] + "."
}

// pagesBy says by what configuration a node without a cluster pages, and since when.
func (r *Reporter) pagesBy() string {
	running := r.opts.Configs.Running()
	if running == nil {
		return "It has not loaded its configuration file yet and notifies nobody; its log says if there is something wrong with it"
	}
	by := "its own file"
	if running.Rev > 0 {
		by = fmt.Sprintf("version %d of the configuration, the last that it had", running.Rev)
	}
	when := "once it reaches no other node that has a quorum"
	if until := r.pausedUntil(); !until.IsZero() {
		when = "from " + clockTime(until) + " on"
	} else if since := r.opts.Dispatcher.DegradedSince(); !since.IsZero() {
		when = "since " + clockTime(since)
	}
	return "It pages by " + by + " " + when + "; others may send the same"
}

// sayWithoutEvery is how often the log says that a node has no cluster, while it waits for
// the same.
const sayWithoutEvery = time.Minute

// sayWithoutCluster says it until ctx ends.
func (r *Reporter) sayWithoutCluster(ctx context.Context) {
	var said string
	var at time.Time
	poll(ctx, func() {
		s := r.opts.Cluster.Status()
		if s.Node.State != model.StateWaiting || s.Node.Waiting == said && time.Since(at) < sayWithoutEvery {
			return
		}
		said, at = s.Node.Waiting, time.Now()
		r.opts.Logger.Warn(withNext(r.withoutCluster(s.Node.Waiting), s.Node.Next))
	})
}

// pausedUntil is until when this node holds all notifications back on purpose; zero if
// it does not.
func (r *Reporter) pausedUntil() time.Time {
	starts, held := r.opts.Dispatcher.StartDelayEnd(), r.opts.Dispatcher.PausedUntil()
	if starts.After(held) {
		return starts
	}
	return held
}

// paused says why, and until when; "" if this node sends.
func (r *Reporter) paused() string {
	starts, held := r.opts.Dispatcher.StartDelayEnd(), r.opts.Dispatcher.PausedUntil()
	switch {
	case !starts.IsZero() && !held.After(starts):
		return r.delayed(starts)
	case !held.IsZero():
		return fmt.Sprintf("This node sends no notifications until %s: it waits for a quorum. If there is none by then, it sends without one.", clockTime(held))
	case r.opts.Dispatcher.DefersToPeers():
		return "This node has no quorum and leaves notifications to the other nodes, which have one. It sends when it cannot reach them any more."
	default:
		return ""
	}
}

func (r *Reporter) delayed(until time.Time) string {
	return fmt.Sprintf("This node sends no notifications until %s, because of --dispatch.start-delay=%s.",
		clockTime(until), prommodel.Duration(r.opts.StartDelay))
}

// farTime is how far off a time is written with its date.
const farTime = 12 * time.Hour

// clockTime is a time for a sentence about now.
func clockTime(t time.Time) string {
	if time.Until(t).Abs() > farTime {
		return t.UTC().Format("2006-01-02 15:04") + " UTC"
	}
	return t.UTC().Format("15:04:05") + " UTC"
}
