package apitypes

// NodeFiles describes the files that a node needs besides a backup.
type NodeFiles struct {
	// Paths are absolute, and lead through no link. Each directory precedes its contents.
	Paths []string `json:"paths"`
	// Unreadable holds the error for each needed file that the node cannot read, by path.
	Unreadable map[string]string `json:"unreadable,omitempty"`
	// List is the file that names the files in the node's last archive. It may not exist.
	List string `json:"list"`
	// UID is the user that the node runs as.
	UID int `json:"uid"`
}
