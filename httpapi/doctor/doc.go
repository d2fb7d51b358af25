// Package doctor diagnoses common problems of an alerting setup and suggests a fix for each.
//
// Diagnose is a pure function from the Facts of each node to a list of Checks, so it can run in the
// client and be tested without a cluster. Package health collects the facts on the nodes. Facts
// contain no secrets. For example, they include only the host and port of a receiver's URL.
//
// The API client imports this package, so it must not depend on the server.
package doctor
