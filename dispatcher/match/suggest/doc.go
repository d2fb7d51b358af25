// Package suggest finds matchers that select some alerts and leave out the others. The web UI and
// the buttons in chat messages use it to silence only the alerts that they show.
package suggest
