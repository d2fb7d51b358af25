// Package tally keeps the last day's results of each integration: its counts, its current failure and
// its tests.
//
// It follows the delivery history and the audit log, and reads only their new entries. So its results
// cover the whole day however busy the cluster is, and are cheap enough for every view. They include what
// was sent or has failed without a quorum.
package tally
