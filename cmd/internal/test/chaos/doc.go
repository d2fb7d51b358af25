// Package chaos injects faults into a real cluster and counts the wrong notifications.
//
// Each run has its own network of hosts. Three hosts run a server process each, two run alert
// sources that behave like Prometheus, and one runs a webhook receiver. A user-space Switch
// connects them, and can drop or delay traffic by direction and kind. A Scenario describes how the
// sources reach the nodes, which faults happen when, and the expected result. The same scenario
// runs on Tocsin and on Alertmanager, with the same flags.
//
// A run is judged only by the notifications that reach the receiver. The Workload defines when each
// alert fires, and Evaluate compares it with the notifications to find five kinds of anomaly:
//
//   - missed: an alert fired for long enough and was never notified as firing (I1)
//   - late: a firing was notified after more than a group interval and a margin (I1)
//   - duplicate: a notification has no new information (I2, I3)
//   - false resolve: an alert is notified as resolved while it fires (I17)
//   - unresolved: an alert was notified as firing, but its resolution never was
//
// The cluster's status is read only to choose the target of a fault, such as the leader. The nodes'
// logs are read only to allow extra time for split votes.
//
// The file results.md records each scenario's figures, which cmd/tocsin/docs/measured.md summarizes.
//
// The suite runs in a network namespace with no route to the outside, and refuses to run anywhere
// else. Its processes do not outlive the test.
package chaos
