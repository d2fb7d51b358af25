// Package auditlog reads the audit log, and records actions that bypass the state machine.
//
// Applying a command writes its audit entry. For other actions, such as a membership change or a
// test notification, the audit entry is proposed separately.
package auditlog
