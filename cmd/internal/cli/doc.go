// Package cli implements the tocsin command line.
//
// It defines the commands, their flags and their output. Each top-level command
// has a file of the same name. Client commands call a node through
// httpapi/client; the server command hands over to package app.
//
// All output passes through escapingWriter, so that untrusted text such as a
// label value cannot control the terminal.
//
// Commands exit with 0 on success, 1 on failure and 2 on a usage error. Two commands exit with 1 on
// a usage error instead: "server", because Alertmanager does, and "config plan", because it uses 2
// to report that the configuration would change.
package cli
