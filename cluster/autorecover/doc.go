// Package autorecover decides whether a node without a quorum recovers its cluster, rejoins a
// cluster that was recovered without it or has removed it, or waits. The decision, [View.Next], is a
// pure function of the peers' reports. Package members polls the peers, and package recovery rewrites
// the data directory.
//
// The rules implement I26. They assume that each name belongs to one node at a time, and that
// --cluster.peer resolves to that node, as in a Kubernetes StatefulSet. Only the reports of nodes
// that respond count as evidence. A node that does not respond, or a name that does not resolve,
// proves nothing, because a partition looks the same.
package autorecover
