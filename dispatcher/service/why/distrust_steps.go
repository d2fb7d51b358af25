package why

import (
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

var distrustNotes = map[due.Distrust]string{
	due.NotReposted: "It timed out before its source could reach this node after the start. The wait ends within five minutes.",
	due.Outdated:    "This node's state of it is older than the last notification. The wait ends when its source posts it again.",
	due.Incomplete:  "The receiver knows alerts of the group that this node has not got since its start. The wait ends within five minutes.",
}

// distrustSteps names the integrations that get no news of an alert, because this node does not trust its state.
func (ex *Explainer) distrustSteps(alert model.AlertHash, outlooks []dispatcher.Outlook) (steps []timeline.Step) {
	for i := range outlooks {
		o := &outlooks[i]
		if j := slices.IndexFunc(o.Distrusted, func(h due.Distrusted) bool { return h.Hash == alert }); j >= 0 {
			steps = append(steps, about(o, timeline.Step{
				At: model.At(ex.opts.Now()), Kind: timeline.Paused,
				Text: "The notification to " + ex.outlookName(o) + " waits",
				Note: distrustNotes[o.Distrusted[j].Why],
			}))
		}
	}
	return steps
}
