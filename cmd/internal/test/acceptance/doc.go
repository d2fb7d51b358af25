// Package acceptance tests the tocsin binary as a black box: through its command line, its log, its
// HTTP API, Debian's amtool, and the notifications that it sends.
//
// The tests cover the behavior in Alertmanager's own acceptance suite, with strict time windows and
// contents; the handling of bad input, damaged files and full disks; and the guarantees that Tocsin
// adds. TestGuides runs the commands of the README and the help topics. Package testkit runs the
// servers.
//
// With TOCSIN_TEST_ARGV=prometheus-alertmanager the same tests run against Alertmanager, which
// validates the tests themselves. Tests of features that Alertmanager lacks are skipped.
//
// The tests have the build tag "system". Run them with `make test-system`.
package acceptance
