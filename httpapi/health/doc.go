// Package health reports the condition of a running node.
//
// Reporter answers the readiness probe and builds the node's status with its warnings. It never
// waits for a disk, which may hang (I15; see `tocsin help invariants`).
//
// Collector gathers the facts that package doctor diagnoses. It is safe to run in production: it
// writes only a temporary file in the data directory, and sends no notifications. It connects to
// receivers, and posts an empty list of alerts to each forwarding target.
package health
