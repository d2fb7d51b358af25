// Package describe chooses the words for alerts in notifications, the web UI and the CLI.
//
// [Title] says what is wrong, [Where] and [Place] say where, and [Rank] orders a listing. All of them are
// pure functions of the alerts, so an alert reads the same wherever it appears. The results are
// untrusted text, which the caller must escape and shorten.
//
// label_ranking.go picks the labels that tell alerts apart. exporter_labels.go recognizes the labels
// that describe an exporter instead of the thing that it measures.
package describe
