package model

// OfflineChanges holds the changes that users made without a quorum, until they have been
// replicated. It is immutable.
type OfflineChanges struct {
	// Silences is keyed by silence ID.
	Silences map[string]*Silence
	// Details holds the detail of the audit entry for each of Silences.
	Details map[string]string
	// Records holds the timed records by ID; see TimedKinds.
	Records map[string]Record
	// Rev increases with each change.
	Rev uint64
	// Bytes is the encoded size of the writes.
	Bytes int
}

// MaxOfflineWrites and MaxOfflineBytes limit the writes that wait for a quorum on a node.
const (
	MaxOfflineWrites = 1000
	MaxOfflineBytes  = 2 << 20
)
