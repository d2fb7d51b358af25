package model

import (
	"cmp"
	"regexp"
	"strings"
)

// ReceiverTestAction is the audit log's action for a test notification.
const ReceiverTestAction = "receiver.test"

// ReceiverTest is the result of a test notification to one integration. The test of a rotation has the
// member as its Receiver.
type ReceiverTest struct {
	Receiver, Integration string
	Passed                bool
	// At and Node are set when a result is read from the audit log.
	At   Millis
	Node NodeID
}

// The audit log stores each result as "[member/]integration word", with one of these words.
const testPassed, testFailed = "ok", "failed"

// testResultPattern matches the optional member, the integration's identity and the word.
var testResultPattern = regexp.MustCompile(`(?:(.+?)/)??(\w+/[^/ ]+) (` + testPassed + `|` + testFailed + `)(?:, |$)`)

// ReceiverTestNote describes the results of testing a receiver, for the audit log.
func ReceiverTestNote(receiver string, results []ReceiverTest) AuditNote {
	parts := make([]string, len(results))
	for i, r := range results {
		parts[i] = r.Integration + " " + testFailed
		if r.Passed {
			parts[i] = r.Integration + " " + testPassed
		}
		if r.Receiver != receiver {
			parts[i] = r.Receiver + "/" + parts[i]
		}
	}
	return AuditNote{Action: ReceiverTestAction, Detail: strings.Join(parts, ", ")}
}

// ReceiverTests returns the results in an entry that was made from a [ReceiverTestNote], and otherwise nil.
func (a *AuditEntry) ReceiverTests() (results []ReceiverTest) {
	if a.Action != ReceiverTestAction {
		return nil
	}
	for _, m := range testResultPattern.FindAllStringSubmatch(a.Detail, -1) {
		results = append(results, ReceiverTest{Receiver: cmp.Or(m[1], a.Target), Integration: m[2], Passed: m[3] == testPassed, At: a.Stamp, Node: a.Node})
	}
	return results
}
