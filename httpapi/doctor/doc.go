// Package doctor diagnoses common problems of an alerting setup and suggests a fix for each.
//
// Diagnose is a pure function from the Facts of each node to a list of Checks, so it runs in
// the client and can be tested with invented facts. Package health collects the facts on the
// nodes. Facts contain no secrets: of a receiver's URL they hold only the host and port.
//
// The API client imports this package, so it must not depend on the server.
package doctor
