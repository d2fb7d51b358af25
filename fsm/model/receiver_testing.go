package model

import "strings"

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
	return AuditNote{Action: ReceiverTestAction, Detail: strings.Join(parts, ", ")}
}
