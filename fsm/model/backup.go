package model

import "time"

// BackupSchedule says how each node backs up its state by itself.
type BackupSchedule struct {
	// EverySeconds is the time between two backups; 0 = none are made.
	EverySeconds int64 `json:"every_seconds"`
	// Keep is how many files are kept on each node.
	Keep int `json:"keep"`
	// Dir is a folder on each node; one that is not absolute is below the data
	// folder.
	Dir string `json:"dir"`
	// Recipients are age's public keys that the files are sealed for; none: they
	// are not sealed.
	Recipients []string `json:"recipients,omitempty"`
}

// LastBackup is the last backup that a node made by its schedule.
type LastBackup struct {
	At    string `json:"at,omitempty"`
	File  string `json:"file,omitempty"`
	Bytes int64  `json:"bytes,omitempty"`
	// Error is why the last try failed, empty if it did not.
	Error string `json:"error,omitempty"`
}

// RestoreOptions say how to restore.
type RestoreOptions struct {
	// Force takes a backup of another cluster.
	Force bool
	// DryRun changes nothing.
	DryRun bool
	// Tokens brings back API tokens that are not there any more.
	Tokens bool
}

// RestoreResult is what a restore changed, or would change.
type RestoreResult struct {
	DryRun bool `json:"dry_run,omitempty"`
	// Cluster, Index, Created are the backup's.
	Cluster ClusterID `json:"cluster_id"`
	Index   uint64    `json:"index"`
	Created time.Time `json:"created"`
	// Foreign: the backup comes from another cluster. OtherGeneration: it is no earlier state of
	// this very one, so what it says was sent came in as doubt.
	Foreign         bool `json:"foreign,omitempty"`
	OtherGeneration bool `json:"other_generation,omitempty"`
	// ConfigFrom is the backup's version that became ConfigRev; 0 if the active
	// version says the same already.
	ConfigFrom uint64 `json:"config_from,omitempty"`
	ConfigRev  uint64 `json:"config_rev,omitempty"`
	// Counts of silences, and of entries of the ledger that came in doubt.
	SilencesCreated int `json:"silences_created"`
	SilencesChanged int `json:"silences_changed"`
	SilencesExpired int `json:"silences_expired"`
	Doubted         int `json:"doubted"`
	// Settings say which settings were changed, and how.
	Settings []string `json:"settings,omitempty"`
	Tokens   []string `json:"tokens,omitempty"`
	// Changes are the commands that it took, 0 if there was nothing to do.
	Changes int `json:"changes"`
}
