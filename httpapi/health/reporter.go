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
		r.opts.Logger.Info("Notifications are paused by --dispatch.start-delay", "until", until.UTC(), "delay", prommodel.Duration(r.opts.StartDelay))
	}
	// The loops are separate because reading the history hangs if the disk does.
	var wg sync.WaitGroup
	wg.Go(func() { r.logNoCluster(ctx) })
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

// Status returns the status of the node and its cluster, as served by the API.
func (r *Reporter) Status() model.Status {
	s := r.opts.Cluster.Status()
	s.Build = r.opts.Build
	s.Node.Started = model.At(r.opts.Started)
	s.Node.PendingDeliveries, s.Node.DegradedSince = r.opts.Dispatcher.Pending(), model.At(r.opts.Dispatcher.DegradedSince())
	s.Node.PausedUntil, s.Node.Paused = model.At(r.pausedUntil()), r.describePause()
	s.Partner = r.partnerStatus()
	s.Node.Warnings = r.warnings(&s)
	if s.Node.State == model.StateWaiting {
		s.Node.NoCluster = withNextStep(r.describeNoCluster(s.Node.Waiting), s.Node.Next)
	}
	s.Node.Waiting = withNextStep(s.Node.Waiting, s.Node.Next)
	return s
}

// warnings returns one sentence for each problem that s has no field for. Viewers can read them, so
// they do not name the senders of alerts.
func (r *Reporter) warnings(s *model.Status) (all []string) {
	for _, p := range s.AbsentPeers {
		all = append(all, fmt.Sprintf("--cluster.peer: %s; correct it, or remove it if that machine is gone", p))
	}
	for _, n := range s.RefusedNodes {
		all = append(all, fmt.Sprintf("a node at %s was refused admission to the cluster: %s", n.Address, withNextStep(n.Reason, doctor.RefusedNodeFix(n.Next))))
	}
	if !r.opts.Admission.UsesExternalCertificates() {
		all = append(all, joinWarnings(r.opts.Admission.JoinPolicy(), r.opts.Cluster.Now())...)
	}
	if p := s.Partner; p != nil && p.TakenOver {
		all = append(all, "partner "+p.Name+" is unreachable, so this cluster also notifies for its alerts; if it is still running, they are sent twice; run `tocsin doctor` for details")
	}
	all = append(all, r.opts.Configs.Teams().SkippedFiles()...)
	if problem := r.opts.TLSProblem(); problem != "" {
		all = append(all, problem)
	}
	if rejected := len(r.opts.RejectedSenders()); rejected > 0 {
		all = append(all, fmt.Sprintf("senders whose alerts were rejected in the last 5 minutes: %d; "+
			"nobody is notified of these alerts; run `tocsin doctor` for details", rejected))
	}
	for _, p := range r.opts.Dispatcher.Pings() {
		if p.Held != "" {
			all = append(all, fmt.Sprintf("no pings are sent to %s, so it will raise an alarm: %s", p.Receiver, p.Held))
		}
	}
	return append(all, r.deliveryWarnings()...)
}

// deliveryWarnings returns one sentence for each failing integration.
func (r *Reporter) deliveryWarnings() (all []string) {
	failing := r.failing.Load()
	if failing == nil {
		return nil
	}
	for _, f := range *failing {
		all = append(all, fmt.Sprintf("notifications have been failing for %s/%s since %s, %d times; Tocsin keeps retrying; see `tocsin deliveries --outcome failed`",
			f.Receiver, f.Integration, f.Since.UTC().Format(time.DateTime+" UTC"), f.Times))
	}
	return all
}

// Errors of Ready.
var (
	errWaiting   = errors.New("this node is waiting to become a member of a cluster")
	errNotMember = errors.New("this node is no longer a member of its cluster, and leaves notifications to the other nodes")
)

// Ready returns an error while alerts should go to other nodes, or while a rolling update must not
// continue.
//
// A node without a cluster is ready once it notifies on its own; otherwise nodes that are started
// one after the other would never form a cluster. A node that has discovered a cluster is not ready
// until it has a vote there, because an update could take down the majority. A former member is
// ready only while it notifies, which it does if it reaches no node with a quorum.
func (r *Reporter) Ready() error {
	s := r.opts.Cluster.Status()
	notifying := !r.opts.Dispatcher.DegradedSince().IsZero() && !r.opts.Dispatcher.DefersToPeers() && r.opts.Configs.Running() != nil
	if s.Node.Joining {
		return fmt.Errorf("%w: it is waiting for the latest state and for its vote", errWaiting)
	}
	switch s.Node.State {
	case model.StateWaiting:
		if !notifying || s.Node.SeesCluster {
			return fmt.Errorf("%w: it is waiting for %s", errWaiting, cmp.Or(s.Node.Waiting, "the other nodes"))
		}
	case model.StateRemoved, model.StateLeftBehind:
		if !notifying {
			return errNotMember
		}
	}
	return nil
}

// describeNoCluster explains how a node without a cluster notifies, and what it is waiting for.
func (r *Reporter) describeNoCluster(waiting string) string {
	return "This node has no cluster. " + r.describeNotifying() + ". It is waiting for: " + cmp.Or(waiting, "the other nodes") + "."
}

// withNextStep appends next to text as a separate sentence.
func withNextStep(text, next string) string {
	if next == "" {
		return text
	}
	return strings.TrimSuffix(text, ".") + ". " + strings.ToUpper(next[:1]) + next[1:] + "."
}

// describeNotifying explains which configuration a node without a cluster uses, and since when it
// notifies.
func (r *Reporter) describeNotifying() string {
	running := r.opts.Configs.Running()
	if running == nil {
		return "It has not loaded its configuration file yet and sends no notifications; check its log for errors in the file"
	}
	by := "its own file"
	if running.Rev > 0 {
		by = fmt.Sprintf("version %d of the configuration, the last that it had", running.Rev)
	}
	when := "once it reaches no other node that has a quorum"
	if until := r.pausedUntil(); !until.IsZero() {
		when = "from " + formatTime(until) + " on"
	} else if since := r.opts.Dispatcher.DegradedSince(); !since.IsZero() {
		when = "since " + formatTime(since)
	}
	return "It notifies using " + by + " " + when + "; other nodes may send duplicates"
}

// noClusterLogInterval is how often an unchanged warning about a missing cluster is repeated.
const noClusterLogInterval = time.Minute

// logNoCluster logs a warning while the node has no cluster, until ctx is done.
func (r *Reporter) logNoCluster(ctx context.Context) {
	var loggedReason string
	var loggedAt time.Time
	poll(ctx, func() {
		s := r.opts.Cluster.Status()
		if s.Node.State != model.StateWaiting || s.Node.Waiting == loggedReason && time.Since(loggedAt) < noClusterLogInterval {
			return
		}
		loggedReason, loggedAt = s.Node.Waiting, time.Now()
		r.opts.Logger.Warn("This node has no cluster", "waiting_for", s.Node.Waiting, "notifications", r.describeNotifying(), "next", s.Node.Next)
	})
}

// pausedUntil returns the time until which this node deliberately sends no notifications, or the
// zero time.
func (r *Reporter) pausedUntil() time.Time {
	delayEnd, pauseEnd := r.opts.Dispatcher.StartDelayEnd(), r.opts.Dispatcher.PausedUntil()
	if delayEnd.After(pauseEnd) {
		return delayEnd
	}
	return pauseEnd
}

// describePause explains why and until when notifications are paused, or returns "" if they are
// not.
func (r *Reporter) describePause() string {
	delayEnd, pauseEnd := r.opts.Dispatcher.StartDelayEnd(), r.opts.Dispatcher.PausedUntil()
	switch {
	case !delayEnd.IsZero() && !pauseEnd.After(delayEnd):
		return r.describeStartDelay(delayEnd)
	case !pauseEnd.IsZero():
		return fmt.Sprintf("This node sends no notifications until %s: it is waiting for a quorum. If there is none by then, it sends without one.", formatTime(pauseEnd))
	case r.opts.Dispatcher.DefersToPeers():
		return "This node has no quorum and leaves notifications to the other nodes, which have one. It will send if it can no longer reach them."
	default:
		return ""
	}
}

func (r *Reporter) describeStartDelay(until time.Time) string {
	return fmt.Sprintf("This node sends no notifications until %s, because of --dispatch.start-delay=%s.",
		formatTime(until), prommodel.Duration(r.opts.StartDelay))
}

// timeOnlyWindow is how far from now a time may be and still be written without its date.
const timeOnlyWindow = 12 * time.Hour

// formatTime formats t for use in a sentence.
func formatTime(t time.Time) string {
	if time.Until(t).Abs() > timeOnlyWindow {
		return t.UTC().Format("2006-01-02 15:04") + " UTC"
	}
	return t.UTC().Format("15:04:05") + " UTC"
}
