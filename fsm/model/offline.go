package model

// OfflineChanges holds the changes that users made without a quorum, and that the cluster does not
// have yet. It is immutable.
type OfflineChanges struct {
	// Silences is keyed by silence ID.
	Silences map[string]*Silence
	// Acks holds the records of acknowledgements by ID. A record without a body means that the
	// acknowledgement was ended.
	Acks map[string]Record
	// Rev increases with each change.
	Rev uint64
}
