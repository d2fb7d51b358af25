package ledger

// Verdict is the result of applying a command to an entry.
type Verdict uint8

// The verdicts.
const (
	// Accepted means that the entry has changed.
	Accepted Verdict = iota + 1
	// Repeated means that the command was accepted earlier. The entry is unchanged.
	Repeated
	// Unknown means that the entry has no such claim. The entry is unchanged.
	Unknown
)
