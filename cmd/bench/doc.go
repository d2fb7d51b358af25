// Command bench measures a three-node Tocsin cluster, and compares it with three Alertmanagers if
// Alertmanager is installed. Run it from the root of the repository, or with `make bench`.
//
// Every alert is posted to all nodes, as Prometheus does. The nodes run on loopback addresses, keep
// their data in $TMPDIR, and share the machine's CPUs with the load generator. CPU time and memory
// are the mean of the nodes. The main workload is a [load.Company], at two sizes. Latency and idle
// cost are measured with a small configuration. A second table shows only Tocsin, for capacity
// planning.
//
// Standard output is the Markdown for cmd/tocsin/docs/measured.md. Progress and verdicts go to
// standard error. The command fails if:
//   - a program doesn't notify all of the company's groups, as firing and as resolved;
//   - Tocsin loses its leader during a reload, or sends a duplicate in a burst;
//   - a ratio to Alertmanager is more than 1.5 times the one recorded in that file. Ratios are
//     checked only against the version of Alertmanager in go.mod.
package main
