// Command bench measures a Tocsin binary. If Alertmanager is installed, it compares the two. It
// reports notification latency, the cost of ingesting, storing and listing alerts, and how those
// costs scale.
//
// All servers run on loopback addresses and share the machine's CPUs with the load generator. CPU
// times cover only the servers. The two programs are measured alternately, and the tables show
// medians. Most goals are ratios to Alertmanager in the same run, and bench fails if a goal is
// missed.
package main
