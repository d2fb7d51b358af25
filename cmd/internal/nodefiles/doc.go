// Package nodefiles finds the files that a node needs besides its data directory, compares them with
// the list of its last archive, and checks whether a user can read them.
package nodefiles
