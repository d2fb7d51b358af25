package backup

import (
	"encoding/json"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// StoredAnonymousRole returns the role of anonymous requests that an earlier build stored outside
// the configuration, or "" if the backup has none. The role has no effect any more, so a restore
// must point it out. An unreadable policy meant the role none.
func StoredAnonymousRole(backup *fsm.View) string {
	r, exists := backup.Record(model.RecordPolicy, model.AccessPolicyRecord)
	if !exists {
		return ""
	}
	var policy struct {
		Anonymous string `json:"anonymous"`
	}
	if err := json.Unmarshal(r.Body, &policy); err != nil || policy.Anonymous == "" {
		return "none"
	}
	return policy.Anonymous
}
