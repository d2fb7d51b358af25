// Package report summarizes a period of time for an on-call handover.
//
// A report lists the noisiest groups, failed integrations, active silences and audited changes.
// The admin API and the web UI both show it.
package report
