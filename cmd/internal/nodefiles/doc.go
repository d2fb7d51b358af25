// Package nodefiles finds the files that a node needs besides its data directory, and checks whether a
// user can read them.
package nodefiles
