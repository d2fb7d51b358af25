package tally

import (
	"cmp"
	"regexp"

	"tocsin/fsm/model"
)

// ReceiverTestsOf returns the results in an entry that was made from a model.ReceiverTestNote, and otherwise nil.
func ReceiverTestsOf(a *model.AuditEntry) (results []model.ReceiverTest) {
	if a.Action != model.ReceiverTestAction {
		return nil
	}
	for _, m := range testResultPattern.FindAllStringSubmatch(a.Detail, -1) {
		results = append(results, model.ReceiverTest{Receiver: cmp.Or(m[1], a.Target), Integration: m[2], Passed: m[3] == "ok", At: a.Stamp, Node: a.Node})
	}
	return results
}

// testResultPattern matches the optional member, the integration's identity and the result.
var testResultPattern = regexp.MustCompile(`(?:(.+?)/)??(\w+/[^/ ]+) (ok|failed)(?:, |$)`)
