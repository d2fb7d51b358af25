package tally

import (
	"cmp"
	"regexp"
	"strings"

	"tocsin/fsm/model"
)

// ReceiverTestsOf returns the results in an entry that was made from a model.ReceiverTestNote, and otherwise nil.
func ReceiverTestsOf(a *model.AuditEntry) (results []model.ReceiverTest) {
	if a.Action != model.ReceiverTestAction {
		return nil
	}
	detail, errs, _ := strings.Cut(a.Detail, ", errors: ")
	for _, m := range testResultPattern.FindAllStringSubmatch(detail, -1) {
		test := model.ReceiverTest{Receiver: cmp.Or(m[1], a.Target), Integration: m[2], Passed: m[3] == "ok", At: a.Stamp, Node: a.Node}
		if !test.Passed {
			test.Error, errs, _ = strings.Cut(errs, " | ")
		}
		results = append(results, test)
	}
	return results
}

// testResultPattern matches the optional member, the integration's identity and the result.
var testResultPattern = regexp.MustCompile(`(?:(.+?)/)??(\w+/[^/ ]+) (ok|failed)(?:, |$)`)
