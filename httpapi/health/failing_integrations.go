package health

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"tocsin/dispatcher/service/tally"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// failureWindow is how long an integration counts as failing after its latest failure, if nothing waits
// for a retry.
const failureWindow = 15 * time.Minute

// findFailing returns the failing integrations. A passed test or failureWindow ends a failure, unless a retry is
// due, which waiting reports. A partial failure counts for the whole day, because it is not retried before the
// repeat interval has passed.
func findFailing(
	day tally.Day, waiting func(among map[tally.Key]bool) []tally.Key, peers []model.Peer, now time.Time,
) []doctor.FailingIntegration {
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
		if i.IsFailing && !quiet[key] {
			f := i.Failure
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
	return slices.DeleteFunc(findFailing(day, r.waitingIntegrations, new(r.opts.Cluster.Status()).Senders(), r.opts.Now()),
		func(f doctor.FailingIntegration) bool {
			last := day.Integrations[tally.Key{Receiver: f.Receiver, Integration: f.Integration}].Failure.Last
			return running == nil || !running.HasIntegration(f.Receiver, f.Integration) || f.IsTemplateFailure() && last < running.EditedAt
		})
}

func (r *Reporter) waitingIntegrations(among map[tally.Key]bool) (keys []tally.Key) {
	for _, due := range r.dueRetries(func(key model.DeliveryKey) bool { return among[tally.KeyOf(key)] }) {
		keys = append(keys, tally.KeyOf(due.Key))
	}
	return keys
}

// failureWarnings describes the failing integrations, and those that work for some groups while the
// notification of another still waits.
func (r *Reporter) failureWarnings(failing []doctor.FailingIntegration) []model.FailingIntegration {
	const advice = "; firing alerts are retried; see `tocsin deliveries --outcome failed`"
	all := make(map[tally.Key]model.FailingIntegration)
	running := r.opts.Configs.Running()
	for _, f := range failing {
		shown := f
		shown.Integration = running.PublicName(f.Receiver, f.Integration)
		warning := "notifications have been failing for " + shown.Describe() + advice
		if f.Partly {
			warning = shown.DescribePartly() + "; see `tocsin deliveries`"
		}
		all[tally.Key{Receiver: f.Receiver, Integration: f.Integration}] = model.FailingIntegration{
			Receiver: f.Receiver, Integration: f.Integration, Partly: f.Partly, TemplateFailed: f.IsTemplateFailure(),
			Since: model.At(f.Since), Node: f.Node, Warning: warning,
		}
	}
	failed := r.opts.Dispatcher.FailedKeys()
	// isHidden reports whether another group's delivery has followed the first failure for key.
	isHidden := func(key model.DeliveryKey) bool {
		f, ok := all[tally.KeyOf(key)]
		return !ok || f.Partly || failed[key].Time().Before(f.Since.Time)
	}
	for _, due := range r.dueRetries(isHidden) {
		if isHidden(due.Key) {
			k := tally.KeyOf(due.Key)
			name := wording.IntegrationOf(k.Receiver, running.PublicName(k.Receiver, k.Integration))
			all[k] = model.FailingIntegration{
				Receiver: k.Receiver, Integration: k.Integration, Since: model.At(due.FailingSince),
				Warning: "notifications of some groups have been failing for " + name + " since " +
					due.FailingSince.UTC().Format(time.DateTime+" UTC") + advice,
			}
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b model.FailingIntegration) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
}
