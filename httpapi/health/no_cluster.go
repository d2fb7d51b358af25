package health

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"tocsin/fsm/model"
)

// describeNoCluster explains how a node without a cluster notifies, and what it is waiting for.
func (r *Reporter) describeNoCluster(waiting string, times mentionedTimes) string {
	return "This node has no cluster. " + r.describeNotifying(times) + ". It is waiting for: " + cmp.Or(waiting, "the other nodes") + "."
}

// describeNotifying explains which configuration a node without a cluster uses, and when it started
// or will start to send notifications.
func (r *Reporter) describeNotifying(times mentionedTimes) string {
	running := r.opts.Configs.Running()
	if running == nil {
		return "It has not loaded its configuration file yet and sends no notifications; check its log for errors in the file"
	}
	configName := "its own file"
	if running.Rev > 0 {
		configName = fmt.Sprintf("version %d of the configuration, the last that it had", running.Rev)
	}
	when := "once it reaches no other node that has a quorum"
	if until := r.pausedUntil(); !until.IsZero() {
		when = "from " + times.format(until) + " on"
	} else if until := r.opts.Dispatcher.DefersToMemberUntil(); !until.IsZero() {
		when = "from " + times.format(until) + " on, and until then leaves notifications to a member that responds"
	} else if since := r.opts.Dispatcher.DegradedSince(); !since.IsZero() {
		when = "since " + times.format(since)
	}
	return "It notifies using " + configName + " " + when + "; other nodes may send duplicates"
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
		r.opts.Logger.Warn("This node has no cluster",
			"waiting_for", s.Node.Waiting, "notifications", r.describeNotifying(mentionedTimes{}), "next", s.Node.Next)
	})
}
