// Package suggest finds matchers that select some alerts and leave out the others. The web UI and
// "tocsin top" use it to silence only the alerts of one row.
package suggest
