// Package server runs Tocsin or Alertmanager for the benchmark, and reads their resource usage. The
// servers are child processes with loopback addresses and temporary data directories.
//
// The package signals only the processes that it started. Stop waits until they have exited.
package server
