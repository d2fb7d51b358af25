package model

import (
	"fmt"
	"strings"
	"time"
)

// BackupSchedule determines when and where each node backs up its state. Its JSON encoding is both
// the API's format and the replicated one, so field names must not change.
type BackupSchedule struct {
	// EverySeconds is the interval between backups, from one minute to one year. 0 disables them.
	EverySeconds int64 `json:"every_seconds"`
	// Keep is the number of files that each node keeps, from 1 to 1,000. The default is 24.
	Keep int `json:"keep"`
	// Dir is a directory on each node. A relative path starts at the data directory. The default is
	// "backups".
	Dir string `json:"dir"`
	// Recipients holds up to 32 age public keys to encrypt the files for. If it is empty, the files
	// are not encrypted.
	Recipients []string `json:"recipients,omitempty"`
}

// Describe returns the schedule in words.
func (s BackupSchedule) Describe() string {
	if s.EverySeconds <= 0 {
		return "off"
	}
	encryption := "not encrypted"
	if len(s.Recipients) > 0 {
		encryption = "encrypted for " + strings.Join(s.Recipients, " and ")
	}
	return fmt.Sprintf("every %v, keep %d, in %s, %s", time.Duration(s.EverySeconds)*time.Second, s.Keep, s.Dir, encryption)
}

// LastBackup describes a node's last successful scheduled backup. At is in RFC 3339 format.
type LastBackup struct {
	At    string `json:"at,omitempty"`
	File  string `json:"file,omitempty"`
	Bytes int64  `json:"bytes,omitempty"`
	// Error is set if the most recent attempt failed.
	Error string `json:"error,omitempty"`
}

// RestoreOptions controls a restore into a running cluster.
type RestoreOptions struct {
	// Force accepts a backup of another cluster.
	Force bool
	// DryRun reports the changes without making them.
	DryRun bool
	// Tokens also restores API tokens that have been revoked since the backup.
	Tokens bool
	// ChangeAccess accepts a backup whose access block differs from the active one.
	ChangeAccess bool
	// Author is the name that the client gives for a restored configuration. It is optional.
	Author string
}

// RestoreResult describes the changes that a restore made, or would make.
type RestoreResult struct {
	DryRun bool `json:"dry_run,omitempty"`
	// Cluster, Index and Created identify the backup.
	Cluster ClusterID `json:"cluster_id"`
	Index   uint64    `json:"index"`
	Created time.Time `json:"created"`
	// Foreign is set if the backup belongs neither to this cluster nor to one that it began from.
	// Diverged is set if it does, but has writes that a recovery has lost. In both cases, the backup's
	// ledger is restored with all of its alerts in doubt.
	Foreign  bool `json:"foreign,omitempty"`
	Diverged bool `json:"diverged,omitempty"`
	// ConfigFrom is the version in the backup that was restored as ConfigRev. Both are 0 if the
	// active version already matches the backup.
	ConfigFrom uint64 `json:"config_from,omitempty"`
	ConfigRev  uint64 `json:"config_rev,omitempty"`
	// Config holds the files of version ConfigFrom. They have secrets, so they are in no response.
	Config *ConfigVersion `json:"-"`
	// ConfigWarnings lists the parts of the restored configuration that cannot work.
	ConfigWarnings []string `json:"config_warnings,omitempty"`
	// AccessChange describes how the access block changes, if it does.
	AccessChange    string `json:"access_change,omitempty"`
	SilencesCreated int    `json:"silences_created"`
	SilencesChanged int    `json:"silences_changed"`
	SilencesExpired int    `json:"silences_expired"`
	// EndedSilences holds the IDs of the expired silences, and of those that had ended in the backup.
	EndedSilences []string `json:"ended_silences,omitempty"`
	// Overrides is the number of overrides that were recreated.
	Overrides int `json:"overrides,omitempty"`
	// Doubted is the number of ledger entries that were restored with their alerts in doubt.
	Doubted int `json:"doubted"`
	// Settings describes each changed setting. Tokens names the restored API tokens.
	Settings []string `json:"settings,omitempty"`
	Tokens   []string `json:"tokens,omitempty"`
	// Changes is the number of commands needed, or 0 if there was nothing to restore.
	Changes int `json:"changes"`
}
