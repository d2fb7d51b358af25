package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// status is the node and its cluster, as the API answers it.
func (r reporter) status() model.Status {
	s := r.cluster.Status()
	s.Build = thisBuild()
	s.Node.Started = model.At(r.opts.Started)
	s.Node.PendingDeliveries, s.Node.DegradedSince = r.dispatch.Pending(), model.At(r.dispatch.DegradedSince())
	s.Node.PausedUntil, s.Node.Paused = model.At(r.pausedUntil()), r.paused()
	s.Partner = partnership(r).status()
	s.Node.Warnings = r.warnings(&s)
	if s.Node.State == model.StateWaiting {
		s.Node.NoCluster = withNext(r.withoutCluster(s.Node.Waiting), s.Node.Next)
	}
	s.Node.Waiting = withNext(s.Node.Waiting, s.Node.Next)
	return s
}

// warnings are what else is wrong with this node. Whoever may read them need not know
// who posts alerts.
func (r reporter) warnings(s *model.Status) (all []string) {
	for _, p := range s.AbsentPeers {
		all = append(all, fmt.Sprintf("--cluster.peer: %s; correct it, or remove it if that machine is gone", p))
	}
	for _, r := range s.RefusedNodes {
		all = append(all, fmt.Sprintf("a node at %s wants to join the cluster and is refused: %s", r.Address, withNext(r.Reason, doctor.RefusedNodeFix(r.Next))))
	}
	if !r.cluster.CA.UsesExternalCertificates() {
		all = append(all, joinWarnings(r.cluster.CA.JoinPolicy(), r.cluster.Now())...)
	}
	if p := s.Partner; p != nil && p.TakenOver {
		all = append(all, "partner "+p.Name+" is not heard, so this cluster notifies its alerts, too; if it still runs, they come twice; `tocsin doctor` says why")
	}
	all = append(all, r.rollout.Teams().SkippedFiles()...)
	if problem := r.tlsFile.wrong(); problem != "" {
		all = append(all, problem)
	}
	if refused := len(r.posts.Refused()); refused > 0 {
		all = append(all, fmt.Sprintf("addresses whose posts of alerts were refused in the last 5 minutes: %d; "+
			"no one is notified of their alerts; `tocsin doctor` names them, and what to do", refused))
	}
	for _, p := range r.dispatch.Pings() {
		if p.Held != "" {
			all = append(all, fmt.Sprintf("no pings go to %s, so it will page: %s", p.Receiver, p.Held))
		}
	}
	return append(all, r.unreached.warnings()...)
}

// unreached are the integrations that nothing gets through to, as of the last look at the
// history. The status shows that result and waits for no disk (I15). The zero value knows of
// none.
type unreached struct {
	last atomic.Pointer[[]doctor.FailingIntegration]
}

// follow looks again and again until ctx ends.
func (u *unreached) follow(ctx context.Context, look func() []doctor.FailingIntegration) error {
	every(ctx, lookEvery, func() {
		found := look()
		u.last.Store(&found)
	})
	return nil
}

// warnings are a sentence for each.
func (u *unreached) warnings() (all []string) {
	found := u.last.Load()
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

// reporter says in words how a node stands.
type reporter struct{ *Node }

// readiness is an error while alerts had better go to other nodes, and while a rolling
// update must not go on. A node that pages by its own file is ready, because where
// nodes are started one after the other the next would never come. It is not while it
// learns of a cluster, which it joins or which refuses it, nor before it has its vote there:
// the update would take down the majority. A node that was a member is ready only while it pages, which it does
// when it reaches no other that has a quorum: then it may be all that is left.
func (r reporter) readiness() error {
	s := r.cluster.Status()
	pages := !r.dispatch.DegradedSince().IsZero() && !r.dispatch.DefersToPeers() && r.rollout.Running() != nil
	if s.Node.Joining {
		return fmt.Errorf("%w: it waits for the newest state, and for its vote", errWaiting)
	}
	switch s.Node.State {
	case model.StateWaiting:
		if !pages || s.Node.HearsCluster {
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
func (r reporter) withoutCluster(waiting string) string {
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
func (r reporter) pagesBy() string {
	running := r.rollout.Running()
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
	} else if since := r.dispatch.DegradedSince(); !since.IsZero() {
		when = "since " + clockTime(since)
	}
	return "It pages by " + by + " " + when + "; others may send the same"
}

// sayWithoutEvery is how often the log says that a node has no cluster, while it waits for
// the same.
const sayWithoutEvery = time.Minute

// sayWithoutCluster says it until ctx ends.
func (r reporter) sayWithoutCluster(ctx context.Context) error {
	var said string
	var at time.Time
	every(ctx, lookEvery, func() {
		s := r.cluster.Status()
		if s.Node.State != model.StateWaiting || s.Node.Waiting == said && time.Since(at) < sayWithoutEvery {
			return
		}
		said, at = s.Node.Waiting, time.Now()
		r.opts.Logger.Warn(withNext(r.withoutCluster(s.Node.Waiting), s.Node.Next))
	})
	return nil
}

// pausedUntil is until when this node holds all notifications back on purpose; zero if
// it does not.
func (r reporter) pausedUntil() time.Time {
	starts, held := r.dispatch.StartDelayEnd(), r.dispatch.PausedUntil()
	if starts.After(held) {
		return starts
	}
	return held
}

// paused says why, and until when; "" if this node sends.
func (r reporter) paused() string {
	starts, held := r.dispatch.StartDelayEnd(), r.dispatch.PausedUntil()
	switch {
	case !starts.IsZero() && !held.After(starts):
		return r.delayed(starts)
	case !held.IsZero():
		return fmt.Sprintf("This node sends no notifications until %s: it waits for a quorum. If there is none by then, it sends without one.", clockTime(held))
	case r.dispatch.DefersToPeers():
		return "This node has no quorum and leaves notifications to the other nodes, which have one. It sends when it cannot reach them any more."
	default:
		return ""
	}
}

func (r reporter) delayed(until time.Time) string {
	return fmt.Sprintf("This node sends no notifications until %s, because of --dispatch.start-delay=%s.",
		clockTime(until), prommodel.Duration(r.opts.Settings.Dispatch.StartDelay))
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
