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
	// At and Node are set by ReceiverTestsOf.
	At   Millis
	Node NodeID
}

// ReceiverTestNote describes the results of testing a receiver, for the audit log.
func ReceiverTestNote(receiver string, results []ReceiverTest) AuditNote {
	parts := make([]string, len(results))
	for i, r := range results {
		parts[i] = r.Integration + " failed"
		if r.Passed {
			parts[i] = r.Integration + " ok"
		}
		if r.Receiver != receiver {
			parts[i] = r.Receiver + "/" + parts[i]
		}
	}
	return AuditNote{Action: receiverTestAction, Detail: strings.Join(parts, ", ")}
}

// ReceiverTestsOf returns the results in an entry that was made from a ReceiverTestNote, and otherwise nil.
func ReceiverTestsOf(a *AuditEntry) (results []ReceiverTest) {
	if a.Action != receiverTestAction {
		return nil
	}
	for _, m := range testResultPattern.FindAllStringSubmatch(a.Detail, -1) {
		results = append(results, ReceiverTest{Receiver: cmp.Or(m[1], a.Target), Integration: m[2], Passed: m[3] == "ok", At: a.Stamp, Node: a.Node})
	}
	return results
}

// testResultPattern matches the optional member, the integration's identity and the result.
var testResultPattern = regexp.MustCompile(`(?:(.+?)/)??(\w+/[^/ ]+) (ok|failed)(?:, |$)`)
