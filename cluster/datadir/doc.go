// Package datadir manages the files in a node's data directory. It stores the node's [Identity],
// checks and repairs the directory at [Startup], and gives it to another cluster with [Replace].
// While the directory is unwritable, the node runs on a [TempCopy].
//
// Package recovery builds the files of a new cluster from a node's state or a backup.
package datadir
