// Package load generates the benchmark's load: alert and silence bodies, a client that sends them,
// and a receiver that times notifications.
//
// The load is the same for every server. The package does not know which server it talks to or how
// that is run.
package load
