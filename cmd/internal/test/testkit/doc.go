// Package testkit drives the server binary in black-box tests. It builds the binary, starts and
// stops nodes and clusters, records notifications, and runs scenarios on a timeline.
//
// It uses only the server's command line, standard error, HTTP API and outgoing requests, and
// imports none of Tocsin's packages. The tests can therefore be validated against an Alertmanager
// (set TOCSIN_TEST_ARGV).
//
// Scenarios are strict. Every expected notification must arrive in its time window, with exactly
// the expected alerts, statuses, times, labels and annotations. Any other notification is a
// failure.
//
// Child processes have a parent death signal, so they never outlive the test. They are signaled
// only by PID.
package testkit
