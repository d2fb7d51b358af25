// Package migrate checks whether Tocsin can replace an existing Alertmanager, and the reverse.
//
// [Inspect] reads the Alertmanager's flags, configuration and state. [Check] evaluates them with the
// same code that a node uses, and reports what would differ. [CheckBack] reports what would stop
// after switching back. None of them changes anything.
package migrate
