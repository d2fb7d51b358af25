// Package e2e tests three tocsin nodes on separate hosts together with real software: Prometheus,
// Exim (with STARTTLS and authentication) and HAProxy. The tests partition the network, and use
// package fault to break disks, clocks and processes.
//
// The hosts are network namespaces on a bridge. The test binary re-executes itself in its own
// network namespace and refuses to run with a default route, so that it cannot reach outside hosts.
// The tests need root, iproute2 and the programs above. Run them with `make test-system`.
package e2e
