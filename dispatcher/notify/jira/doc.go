// Package jira maintains one Jira issue for each group of alerts.
//
// [Notifier] creates, edits, closes and reopens the issue. It keeps the key, and what it last
// wrote to each field, in the integration's data. That data is stored in the ledger, so any node can
// continue with the same issue.
package jira
