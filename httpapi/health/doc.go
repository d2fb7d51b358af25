// Package health reports the condition of a running node.
//
// Reporter answers the readiness probe and builds the node's status with its warnings. It never
// waits for a disk, which may hang (I15; see `tocsin help invariants`). Collector gathers the
// facts that package doctor diagnoses. It changes nothing but a temporary file in the data
// directory, and sends nothing to a receiver except an empty list of alerts to a forwarding target.
package health
