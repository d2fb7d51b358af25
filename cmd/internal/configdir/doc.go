// Package configdir writes a version of the configuration to a directory.
//
// The directory may be a node's configuration directory. The files that are replaced there are
// kept, and the new files remain readable by the node. File names come from a node, so nothing is
// written outside the directory, except beside the node's existing templates.
package configdir
