package model

// JoinRequest asks a node to join a cluster.
type JoinRequest struct {
	// Address is host:port of a member's cluster port.
	Address string `json:"address"`
	// Token is the text of a join token; empty if the cluster needs none.
	Token string `json:"token,omitempty"`
	// ImportToken is an API token of the target cluster. The node imports its silences and
	// acknowledgements with this token's role, or anonymously if the token is empty.
	ImportToken string `json:"import_token,omitempty"`
}

// JoinResult is the response to a JoinRequest.
type JoinResult struct {
	// Message describes the outcome in one sentence.
	Message string `json:"message"`
	// Pending reports that the join is in progress. Repeat the request to get its outcome.
	Pending bool `json:"pending,omitempty"`
	// Import is set if the node has moved from another cluster.
	Import *JoinImport `json:"import,omitempty"`
}

// JoinImport describes the data that a node imported from its previous cluster.
type JoinImport struct {
	Cluster ClusterID `json:"cluster_id"`
	// At is when the node imported the data.
	At Time `json:"at,omitzero"`
	// Silences, Acks and Notifications count the node's items that are now in the cluster:
	// unexpired silences, unexpired acknowledgements and ledger entries.
	Silences      int `json:"silences"`
	Acks          int `json:"acknowledgements"`
	Notifications int `json:"notifications"`
	// Overrides counts the overrides that have not ended.
	Overrides int `json:"overrides,omitempty"`
	// Refused lists the items that were not imported.
	Refused []RefusedImport `json:"refused,omitempty"`
	// ConfigVersion is the cluster's configuration version at the time of the join. ConfigChanged
	// reports whether it differs from the configuration that the node ran before.
	ConfigVersion uint64 `json:"config_version"`
	ConfigChanged bool   `json:"config_changed"`
	// AccessWarnings describes how the cluster's access block opens this node's API, or rejects
	// alerts that the node accepted before.
	AccessWarnings []string `json:"access_warnings,omitempty"`
	// KeptIn is the directory on the node where the previous cluster's data is kept.
	KeptIn string `json:"kept_in"`
}

// RefusedImport is an item that a joining node could not import.
type RefusedImport struct {
	// Kind is "silence", "acknowledgement", "override", "notification", "configuration", or "data"
	// if nothing could be read.
	Kind string `json:"kind"`
	ID   string `json:"id"`
	// Summary identifies the item for people, for example by a silence's matchers.
	Summary string `json:"summary,omitempty"`
	Reason  string `json:"reason"`
}
