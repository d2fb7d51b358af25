// Package wording writes counts, durations and shortened texts the same way in notifications, the web UI and
// the command line.
package wording
