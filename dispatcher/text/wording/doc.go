// Package wording writes counts, durations, lists of names and untrusted text the same way in notifications,
// the web UI and the command line.
package wording
