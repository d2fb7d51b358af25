// Package members decides which nodes are members of the cluster.
//
// # Becoming a member
//
// A node without a cluster polls its peers (discovery.go). From their responses, package bootstrap
// decides whether the node joins a cluster (join_loop.go), bootstraps one (bootstrap.go) or waits. An
// operator can also give the address of a member to join through (join_at_address.go). The only
// member of a cluster may abandon that cluster and join another (join_other_cluster.go), which it can
// find among its peers (find_other_cluster.go).
//
// A node that has lost its Raft log joins under a new ID, because it may have voted under the old
// ID and must not vote twice in a term. Its join request includes the old ID, so that the leader
// can remove that member.
//
// # Changing members
//
// The leader adds and removes members on request (add.go, remove.go). Its autopilot (autopilot.go)
// promotes nodes that have caught up, replaces a dead member with a new node of the same name,
// removes pods that were scaled away (scale_down.go), and transfers leadership to a better connected
// voter.
//
// If automatic recovery is enabled, a node without a quorum polls its peers too (auto_recover.go).
// Package autorecover decides whether it recovers the cluster.
//
// A removed node that keeps running still passes its alerts to the members, but the members refuse
// all its other requests. It sends notifications only while it cannot reach a node with a quorum.
// Because a removed node still has the CA's key, the CA must be rotated to lock out a compromised
// node.
package members
