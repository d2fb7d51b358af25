package model

import "strings"

// ReceiverTestAction is the audit log's action for a test notification.
const ReceiverTestAction = "receiver.test"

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
	return AuditNote{Action: ReceiverTestAction, Detail: strings.Join(parts, ", ")}
}
