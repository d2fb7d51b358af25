// Package audit reads the audit log, and records the actions that are not commands.
//
// The state machine writes the entry of a command when it applies the command. Other actions, such
// as a membership change or a test notification, get their entry from a separate proposal.
package audit
