package health

import (
	"cmp"
	"slices"
	"time"

	"tocsin/dispatcher/service/tally"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// failureWindow is how long an integration counts as failing after its latest failure, if nothing waits
// for a retry.
const failureWindow = 15 * time.Minute

// findFailing returns the failing integrations. A passed test or failureWindow ends a failure, unless a retry is
// due, which waiting reports. A partial failure counts for the whole day, because it is not retried before the
// repeat interval has passed.
func findFailing(day tally.Day, waiting func(among map[tally.Key]bool) []tally.Key, peers []model.Peer, now time.Time) []doctor.FailingIntegration {
	quiet := make(map[tally.Key]bool)
	for key, i := range day.Integrations {
		if i.IsFailing && !i.Failure.Partly && (i.PassedTest || now.Sub(i.Failure.Last.Time()) > failureWindow) {
			quiet[key] = true
		}
	}
	if len(quiet) > 0 {
		for _, key := range waiting(quiet) {
			delete(quiet, key)
		}
	}
	out := []doctor.FailingIntegration{}
	for key, i := range day.Integrations {
		if f := i.Failure; i.IsFailing && !quiet[key] {
			out = append(out, doctor.FailingIntegration{
				Receiver: key.Receiver, Integration: key.Integration, Partly: f.Partly, Times: f.Times, Since: f.Since.Time(),
				Node: model.SenderName(peers, f.Node), Error: f.Error,
			})
		}
	}
	slices.SortFunc(out, func(a, b doctor.FailingIntegration) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
	return out
}

// failingIntegrations returns the integrations of the running configuration whose recent
// notifications have failed. Integrations that were removed or changed are omitted, because they
// are not retried. So is a template that failed before the last edit, which may have repaired it.
func (r *Reporter) failingIntegrations() []doctor.FailingIntegration {
	day, err := r.opts.Tally()
	if err != nil {
		r.opts.Logger.Warn("Failed to read the delivery history", "err", err)
		return nil
	}
	running := r.opts.Configs.Running()
	return slices.DeleteFunc(findFailing(day, r.waitingIntegrations, r.opts.Cluster.Status().Peers, r.opts.Now()), func(f doctor.FailingIntegration) bool {
		last := day.Integrations[tally.Key{Receiver: f.Receiver, Integration: f.Integration}].Failure.Last
		return running == nil || !running.HasIntegration(f.Receiver, f.Integration) || f.IsTemplateFailure() && last < running.EditedAt
	})
}

func (r *Reporter) waitingIntegrations(among map[tally.Key]bool) (keys []tally.Key) {
	for _, due := range r.dueRetries(func(k model.DeliveryKey) bool { return among[tally.KeyOf(k)] }) {
		keys = append(keys, tally.KeyOf(due.entry.Key))
	}
	return keys
}
