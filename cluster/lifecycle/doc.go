// Package lifecycle decides a node's next step toward membership in one cluster. The decision, [Next],
// is a pure function of the node's state and its peers' responses. Package members polls the peers
// and carries out the step.
//
//	Empty ──Bootstrap or Join──▶ Member ──leave or remove──▶ Removed
//	  ▲                           │  ▲                          │
//	  └─────────── Move ──────────┴──│──────────────────────────┘
//	                              └──┘ Fork
//
// The first rule that matches decides. "Auto" stands for --raft.auto-recover.
//
//  1. Join: the node is empty, and a peer has a cluster (join.go).
//  2. Bootstrap: the node is empty, and has no peers or enough empty ones (bootstrap.go; I19).
//  3. Move: another cluster has a quorum, and one of the reasons in move.go applies (I25).
//  4. Fork: with auto, the quorum is lost permanently, and this node has the newest log (fork.go; I26).
//  5. Otherwise a member with a quorum stays, and any other node waits.
//
// Removing members is not a step, because only the leader does it; see package members.
package lifecycle
