package model

// OfflineChanges holds the changes that users made without a quorum, until they have been
// replicated. It is immutable.
type OfflineChanges struct {
	// Silences is keyed by silence ID.
	Silences map[string]*Silence
	// Acks holds the records of acknowledgements by ID.
	Acks map[string]Record
	// Rev increases with each change.
	Rev uint64
}
