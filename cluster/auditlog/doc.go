// Package auditlog reads the audit log, and records the actions that are not commands.
//
// Applying a command writes its audit entry. For other actions, such as a membership change or a
// test notification, the audit entry is proposed separately.
package auditlog
