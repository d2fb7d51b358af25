package apitypes

import "tocsin/fsm/model"

// ScheduleStatus is the response of GET and PUT /snapshot/schedule.
type ScheduleStatus struct {
	model.BackupSchedule
	// Last is the responding node's latest scheduled backup.
	Last model.LastBackup `json:"last"`
}
