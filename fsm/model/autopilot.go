package model

// Autopilot holds the settings for removing dead members automatically. Nodes that have caught up
// are promoted to voters regardless of these settings.
type Autopilot struct {
	// Cleanup enables the removal. It is off by default, because a removed node must be restarted
	// with an empty data directory.
	Cleanup bool `json:"cleanup_dead_servers"`
	// DeadAfterSeconds is how long a member must be unreachable before it is removed.
	DeadAfterSeconds int64 `json:"dead_after_seconds"`
	// MinQuorum is the minimum number of voters that must remain.
	MinQuorum int `json:"min_quorum"`
}
