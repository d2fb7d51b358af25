// Package alerttest provides a realistic incident for the tests of everything that people read.
//
// Tidy groups with one rule each hide mistakes. These alerts have the labels that
// kube-prometheus-stack, node_exporter and blackbox_exporter produce, many of which describe the
// exporter. Rules share a namespace, annotations change at each evaluation, and some alerts flap.
package alerttest
