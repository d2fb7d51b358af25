// Package load generates the benchmark's load: alert and silence bodies, a client that sends them,
// and a receiver that times notifications.
//
// The load is the same for every server. The package does not depend on which server is being
// measured, or on how it is run.
package load
