// Package members carries out the changes of a cluster's membership.
//
// # Becoming a member
//
// One loop (steps.go) polls the peers (discovery.go), asks package lifecycle for the next step, and
// performs it: it joins a cluster (join.go), bootstraps one (bootstrap.go), moves to another (move.go)
// or has the application fork this one. `tocsin raft join` asks the same rules (join_at_address.go).
//
// A node that has lost its Raft log joins under a new ID, because it may have voted under the old
// ID and must not vote twice in a term. Its join request includes the old ID, so that the leader
// can remove that member.
//
// # Changing members
//
// The leader adds and removes members on request (add.go, remove.go). Its autopilot (autopilot.go)
// promotes nodes that have caught up, demotes pods that stop (demote.go), replaces a dead member with
// a new node of the same name or under the same DNS name (delisted.go), removes pods that were scaled
// away (scale_down.go), and transfers leadership to a better connected voter.
//
// A removed node that keeps running still passes its alerts to the members, but the members refuse
// all its other requests. It sends notifications only while it cannot reach a node with a quorum.
// A removed node still has the cluster key, so that must be rotated to lock out a compromised node.
package members
