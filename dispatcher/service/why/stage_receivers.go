package why

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// EscalatedTo returns a function that reports whether a group was escalated or fell back to a
// receiver whose name matches. A group that merely could do so does not count. The function is for
// one listing, because it does not see later changes of the ledger.
func (ex *Explainer) EscalatedTo(ledger iter.Seq[*model.Entry], matches func(receiver string) bool) func(*dispatcher.GroupView) bool {
	// The ledger also knows the stages that a reload has removed.
	recorded := make(map[[2]string]bool)
	for e := range ledger {
		if receiver, group := e.Key.Routed(); group != e.Key.Group && len(e.Must) > 0 && matches(e.Key.Receiver) {
			recorded[[2]string{receiver, group}] = true
		}
	}
	return func(v *dispatcher.GroupView) bool {
		if recorded[[2]string{v.Receiver, v.LedgerKey}] {
			return true
		}
		return slices.ContainsFunc(v.Stages, func(s escalation.Stage) bool { return matches(s.Receiver) }) &&
			slices.ContainsFunc(ex.opts.Dispatcher.Escalations(v), func(e dispatcher.Escalation) bool {
				return matches(e.Stage.Receiver) && wasTried(v, e.Outlooks)
			})
	}
}

// wasTried reports whether an integration was notified, or tried, while the group's alerts fired.
func wasTried(v *dispatcher.GroupView, outlooks []dispatcher.Outlook) bool {
	return slices.ContainsFunc(outlooks, func(o dispatcher.Outlook) bool {
		if o.Notified || o.Sending || o.Failures > 0 {
			return true
		}
		return slices.ContainsFunc(v.Alerts, func(a dispatcher.GroupedAlert) bool { return o.Last.After(alert.Time(a.Alert.StartsAt)) })
	})
}

// DescribePolicy describes the rotation, escalations, fallbacks and rate limit of a route's
// receiver, in one phrase each.
func DescribePolicy(policies map[string]config.Policy, receiver string) (phrases []string) {
	if r := policies[receiver].Rotation; r != nil {
		phrases = append(phrases, fmt.Sprintf("rotates among %s every %s", strings.Join(r.Members, ", "), wording.Duration(r.Shift)))
	}
	for _, s := range escalation.Stages(policies, receiver) {
		for _, t := range s.Triggers {
			if t.Member == s.Receiver {
				continue // the rotation has its own phrase
			}
			if t.Fallback {
				from := t.From
				if len(t.Integrations) > 0 {
					from = strings.Join(t.Integrations, " or ") + " of " + from
				}
				phrases = append(phrases, fmt.Sprintf("falls back to %s if %s fails for %s", s.Receiver, from, wording.Duration(t.After)))
			} else {
				phrases = append(phrases, fmt.Sprintf("escalates to %s after %s", s.Receiver, wording.Duration(t.After)))
			}
			if t.Member != "" {
				phrases[len(phrases)-1] += " while " + t.Member + " is on call for " + t.Rotation
			}
		}
	}
	if l := policies[receiver].Limit; l != nil {
		phrases = append(phrases, fmt.Sprintf("limited to %d per %s", l.Messages, wording.Duration(l.Per)))
	}
	return phrases
}
