package notify

import (
	"fmt"
	"strings"

	prommodel "github.com/prometheus/common/model"

	"tocsin/fsm/model"
)

// EscalationText returns the sentence that tells the receiver of an escalation or a fallback why it
// is notified.
func EscalationText(e *model.Escalation) string {
	after := prommodel.Duration(e.After.Duration())
	switch {
	case e.Fallback && len(e.Failing) > 0:
		return fmt.Sprintf("Nothing got through to %s via %s for %s.", e.From, strings.Join(e.Failing, " and "), after)
	case e.Fallback:
		return fmt.Sprintf("Nothing got through to %s for %s.", e.From, after)
	case e.PartlyAcked:
		return fmt.Sprintf("Nobody at %s acknowledged all of these alerts within %s.", e.From, after)
	case e.EndedAckBy != "":
		return fmt.Sprintf("%s's acknowledgement ended, and nobody at %s acknowledged this again within %s.", e.EndedAckBy, e.From, after)
	default:
		return fmt.Sprintf("Nobody at %s acknowledged this within %s.", e.From, after)
	}
}

func escalationKind(e *model.Escalation) string {
	if e.Fallback {
		return "fallback"
	}
	return "escalated"
}

// escalationMark returns the value of render.LabelEscalationText.
func escalationMark(e *model.Escalation) string {
	after := prommodel.Duration(e.After.Duration())
	switch {
	case e.Fallback:
		return fmt.Sprintf("fallback: %s failing for %s", e.From, after)
	case e.PartlyAcked:
		return fmt.Sprintf("escalated: not all acked by %s in %s", e.From, after)
	case e.EndedAckBy != "":
		return fmt.Sprintf("escalated: no new ack from %s in %s", e.From, after)
	default:
		return fmt.Sprintf("escalated: no ack from %s in %s", e.From, after)
	}
}
