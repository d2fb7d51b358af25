package model

import (
	"cmp"
	"regexp"
	"strings"
)

// receiverTestAction is the audit log's action for a test notification.
const receiverTestAction = "receiver.test"

// ReceiverTest is the result of a test notification to one integration. The test of a rotation has the
// member as its Receiver.
type ReceiverTest struct {
	Receiver, Integration string
	Passed                bool
	// Error says why the test failed. It is empty if the audit log lacks that.
	Error string
	// At and Node are set when a result is read from the audit log.
	At   Millis
	Node NodeID
}

// ReceiverTestNote describes the results of testing a receiver, for the audit log. The errors come last,
// because a long detail is cut.
func ReceiverTestNote(receiver string, results []ReceiverTest) AuditNote {
	parts := make([]string, len(results))
	var errs []string
	for i, r := range results {
		parts[i] = r.Integration + " failed"
		if r.Passed {
			parts[i] = r.Integration + " ok"
		} else if r.Error != "" {
			errs = append(errs, strings.ReplaceAll(r.Error, "|", "/"))
		}
		if r.Receiver != receiver {
			parts[i] = r.Receiver + "/" + parts[i]
		}
	}
	if errs != nil {
		parts = append(parts, "errors: "+strings.Join(errs, " | "))
	}
	return AuditNote{Action: receiverTestAction, Detail: strings.Join(parts, ", ")}
}

// ReceiverTestsOf returns the results in an entry that was made from a ReceiverTestNote, and otherwise nil.
func ReceiverTestsOf(a *AuditEntry) (results []ReceiverTest) {
	if a.Action != receiverTestAction {
		return nil
	}
	detail, errs, _ := strings.Cut(a.Detail, ", errors: ")
	for _, m := range testResultPattern.FindAllStringSubmatch(detail, -1) {
		test := ReceiverTest{Receiver: cmp.Or(m[1], a.Target), Integration: m[2], Passed: m[3] == "ok", At: a.Stamp, Node: a.Node}
		if !test.Passed {
			test.Error, errs, _ = strings.Cut(errs, " | ")
		}
		results = append(results, test)
	}
	return results
}

// testResultPattern matches the optional member, the integration's identity and the result.
var testResultPattern = regexp.MustCompile(`(?:(.+?)/)??(\w+/[^/ ]+) (ok|failed)(?:, |$)`)
