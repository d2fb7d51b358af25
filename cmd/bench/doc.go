// Command bench measures a Tocsin binary and compares it with Alertmanager, if that is installed.
// It reports the cost of ingesting, storing and listing alerts, notification latency, and how the
// costs scale.
//
// All servers run on loopback addresses and share the machine's CPUs with the load generator. CPU
// times cover only the servers. The two programs are measured alternately, and the tables show
// medians. Most goals are ratios to Alertmanager in the same run, and bench fails if a goal is
// missed.
package main
