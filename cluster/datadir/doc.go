// Package datadir manages the files in a node's data directory: the node's [Identity], the checks and
// repairs at [Startup], the record of a pending [Join], and the [TempCopy] on which a node runs while
// the directory is unwritable.
//
// Package recovery implements the operator's commands on the directory of a stopped node.
package datadir
