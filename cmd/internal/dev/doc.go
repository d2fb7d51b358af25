// Package dev runs the demo cluster of `tocsin dev`.
//
// The demo has three nodes on loopback, a webhook receiver that prints notifications, and a
// simulated Prometheus that reports an incident. Each node is a separate process, so that the user
// can kill it. The nodes and their data are removed when the demo ends.
package dev
