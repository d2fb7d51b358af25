// Tocsin is a replacement for Prometheus Alertmanager that runs as a Raft cluster.
//
// One binary holds the server and its client commands. Run "tocsin help" for the list of commands
// and help topics. Developers should start with the topics "architecture" and "invariants", whose
// sources are in the docs directory.
package main
