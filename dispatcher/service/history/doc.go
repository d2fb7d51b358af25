// Package history describes the past: which groups fired, what was sent to which receiver and why,
// who acknowledged or silenced them, and what happened to the cluster. "tocsin why", the History
// view and "tocsin report" all read this one model.
//
// It stores nothing, and never consults the current routes. [Build] derives the model from the
// replicated state: the delivery history, acknowledgements, notes, silences, configuration versions and
// quorum losses. That part survives restarts and is kept for --data.retention. Two sources belong
// to this node alone: its groups, for what is still firing, and its statelog.Log, for inhibitions,
// time intervals, the times of single alerts, and groups that were never notified.
package history
