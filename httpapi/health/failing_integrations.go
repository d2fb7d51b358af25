package health

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// historyLimit is the number of recent deliveries that are inspected.
const historyLimit = 500

// failureWindow is how long an integration counts as failing after its latest failure. Retries are
// at most a few minutes apart, so an ongoing failure stays within the window.
const failureWindow = 15 * time.Minute

// partialFailureWindow replaces failureWindow for partial failures. It is longer because a partly
// delivered notification is not retried before its repeat interval has passed.
const partialFailureWindow = 24 * time.Hour

// findFailing returns the failing integrations in a delivery history that is sorted newest first.
func findFailing(history []model.Delivery, peers []model.Peer, now time.Time) []doctor.FailingIntegration {
	done, failing := map[integrationKey]bool{}, map[integrationKey]*doctor.FailingIntegration{}
	for i := range history {
		d := &history[i]
		key := integrationKey{d.Key.Receiver, d.Key.Integration}
		if done[key] {
			continue
		}
		at, f := d.Stamp.Time(), failing[key]
		switch partly := d.Outcome == model.OutcomeSent && d.Error != ""; {
		case d.Outcome == model.OutcomeExpired:
			continue
		case d.Outcome == model.OutcomeSent && !partly, f != nil && f.Partly != partly:
			done[key] = true
			if f != nil { // one group's retries can span the successes of others
				f.Since = model.MaxTime(f.Since, at)
			}
			continue
		case f == nil && now.Sub(at) > failureWindow && !(partly && now.Sub(at) <= partialFailureWindow):
			continue
		case f == nil:
			f = &doctor.FailingIntegration{
				Receiver: key.receiver, Integration: key.integration, Partly: partly, Since: at, Node: model.SenderName(peers, d.Node), Error: d.Error,
			}
			failing[key] = f
		}
		f.Times++
		if first := cmp.Or(d.RetriedSince, d.Stamp).Time(); first.Before(f.Since) {
			f.Since = first
		}
		if !f.Partly && d.Tries > 1 {
			f.Times += int(d.Tries) - 1
		}
	}
	out := make([]doctor.FailingIntegration, 0, len(failing))
	for _, f := range failing {
		out = append(out, *f)
	}
	slices.SortFunc(out, func(a, b doctor.FailingIntegration) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
	return out
}

// failingIntegrations returns the integrations of the running configuration whose recent
// notifications have failed. Integrations that were removed or changed are omitted, because they
// are not retried.
func (r *Reporter) failingIntegrations() []doctor.FailingIntegration {
	history, err := r.opts.History(model.HistoryQuery{Limit: historyLimit})
	if err != nil {
		r.opts.Logger.Warn("Failed to read the delivery history", "err", err)
		return nil
	}
	running := r.opts.Configs.Running()
	return slices.DeleteFunc(findFailing(history, r.opts.Cluster.Status().Peers, r.opts.Now()), func(f doctor.FailingIntegration) bool {
		return running == nil || !running.HasIntegration(f.Receiver, f.Integration)
	})
}
