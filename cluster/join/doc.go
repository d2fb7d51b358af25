// Package join brings a node's data along when the node moves to another cluster.
//
// Package members has the node admitted, sets its old files aside and restarts it. [Joiner.Run] then
// imports the silences, acknowledgements and ledger from those files. Until the import is done, they
// stay in effect on this node, so that it notifies correctly even if it never reaches the new
// cluster. An unfinished import resumes each time the node starts.
//
// The package upholds I25; see `tocsin help invariants`.
package join
