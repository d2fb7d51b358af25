// Package migrate checks whether Tocsin can replace an existing Alertmanager.
//
// [Inspect] reads the Alertmanager's flags, configuration and state. [Check] evaluates them with the
// same code that a node uses, and reports what would differ. Neither changes anything.
package migrate
