package doctor

import (
	"fmt"
	"time"

	"tocsin/fsm/model"
)

// ongoingLossWindow is how long a loss counts as ongoing after the last dropped alert. An ongoing
// loss fails the check; an older loss only causes a warning.
const ongoingLossWindow = 5 * time.Minute

// checkLosses reports the posted alerts that a node dropped or repaired.
func checkLosses(rep *report, n *Facts) {
	if len(n.Losses) == 0 {
		rep.ok(CheckDropped, n.name(), "no alerts were dropped in the last hour")
	}
	for _, l := range n.Losses {
		description, fix := describeLoss(l.Reason)
		finding := fmt.Sprintf("%s: %d since %s, the last at %s from %s (%s)", description, l.Count,
			l.First.UTC().Format(time.DateTime+" UTC"), l.Last.UTC().Format(time.TimeOnly+" UTC"), l.From, l.Example)
		if l.Reason != model.LossRepaired && n.Time.Sub(l.Last.Time) < ongoingLossWindow {
			rep.fail(CheckDropped, n.name(), finding, fix)
		} else {
			rep.warn(CheckDropped, n.name(), finding, fix)
		}
	}
}

func describeLoss(reason model.LossReason) (description, fix string) {
	switch reason {
	case model.LossRequest:
		return "requests with alerts that were dropped as unreadable",
			"make the sender post a JSON array with Content-Type: application/json, within --web.max-body-bytes"
	case model.LossWrongPath:
		return "requests with alerts that were posted to the wrong path",
			"correct the sender's URL; in Prometheus, set path_prefix to the part before /api"
	case model.LossAlertnameLimit:
		return "alerts dropped because their alertname is at its limit", "fix the alerting rule, or raise --alerts.per-alertname-limit"
	case model.LossTeamLimit:
		return "alerts dropped because their team is at its limit", "fix the team's alerting rules, or raise its max_alerts in tocsin.yml"
	case model.LossRepaired:
		return "alerts accepted with an invalid field dropped or corrected", "fix the sender, or its clock"
	default:
		return "invalid alerts dropped", "fix the sender; the response to its request lists the errors"
	}
}
