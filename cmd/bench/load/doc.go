// Package load generates the benchmark's load: a configuration, alert and silence bodies, a client
// that sends them, and receivers that count and time notifications.
//
// The load is the same for every server. The package does not depend on which server is being
// measured, or on how it is run.
package load
