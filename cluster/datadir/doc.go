// Package datadir manages the files in a node's data directory. It stores the node's [Identity],
// checks and repairs the directory at [Startup], and records a pending [Join]. While the directory
// is unwritable, the node runs on a [TempCopy].
//
// Package recovery implements the operator's commands on the directory of a stopped node.
package datadir
