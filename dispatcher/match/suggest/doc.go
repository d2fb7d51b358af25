// Package suggest proposes the matchers of a silence for a set of alerts. The web UI and the buttons
// in chat messages use it to silence the alerts that they show, and as few others as possible.
package suggest
