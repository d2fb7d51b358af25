// Command bench measures a three-node Tocsin cluster, and compares it with three Alertmanagers if
// Alertmanager is installed. Run it from the root of the repository, or with `make bench`.
//
// Every alert is posted to all nodes, as Prometheus does. The nodes run on loopback addresses, keep
// their data in $TMPDIR, and share the machine's CPUs with the load generator. CPU time and memory
// are the mean of the nodes. The main workloads are [load.Ordinary] and a large, synthetic
// [load.Company]. A burst runs with a CPU limit, and is skipped if no cgroup may be created. Latency
// and idle cost are measured with a small configuration. A second table shows only Tocsin, for
// capacity planning. Network traffic is read from the loopback interface, so nothing else should use it.
// Further tables compare commands with amtool, and the cost of a plan and of the web UI's polls at two sizes.
//
// Standard output is the Markdown for results.md, which cmd/tocsin/docs/measured.md summarizes. It
// has the range of a row's runs, and the ratio that favors Tocsin least. Progress and verdicts go to
// standard error. The command fails if:
//   - a program doesn't notify all of the company's groups, as firing and as resolved;
//   - Tocsin loses its leader during a reload, or sends a duplicate in a burst without a CPU limit;
//   - a ratio of medians is more than 1.5 times the ratio that ratios.txt records for its
//     row. Ratios are checked only against the version of Alertmanager in go.mod.
package main
