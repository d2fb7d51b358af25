// Package join moves a node from its single-node cluster into another cluster.
//
// A join has three steps:
//
//  1. Joiner.Join asks the other cluster to admit the node, and requests a restart.
//  2. At the next start the old cluster's files are moved aside (datadir.ResumeJoin), and the node
//     joins with an empty Raft log.
//  3. Joiner.Run imports the silences, acknowledgements and ledger from the old files.
//
// Step 1 begins at an operator's request, or automatically (auto_join.go).
//
// Until the import is done, the old silences and ledger stay in effect on this node, so that it
// notifies correctly even if it never reaches the new cluster. An unfinished join resumes each time
// the node starts. The package upholds I25; see `tocsin help invariants`.
package join
