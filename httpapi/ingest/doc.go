// Package ingest accepts the alerts that are posted to either version of Alertmanager's API.
//
// It reads and decodes a request body, updates the metrics, and passes the valid alerts to the
// dispatcher. It never waits for the cluster, a peer or a disk. Under overload it delays large
// requests, and skips refreshes of alerts that are not about to expire; see throttle. It upholds
// I17 for requests that were delayed in a socket; see `tocsin help invariants`.
package ingest
