// Package server runs Tocsin or Alertmanager for the benchmark, as child processes on loopback
// addresses with temporary data directories, and reads their resource usage.
//
// It signals only the processes that it started, and they have exited when Stop returns.
package server
