package model

import "strings"

// A version has no field that says how it was made, so its author and its comment tell. These texts are in
// the Raft log and in backups, so they must not change.
const (
	fileAuthor    = "file of "    // followed by the node's name
	reloadComment = "reload of "  // followed by the file's name
	startComment  = "start with " // likewise
)

// FileAuthor returns the author of a version that a node has read from its own files.
func FileAuthor(node string) string { return fileAuthor + node }

// IsFileAuthor reports whether author is a result of FileAuthor. No user has such a name; see [Actor.ConfigAuthor].
func IsFileAuthor(author string) bool { return strings.HasPrefix(author, fileAuthor) }

// SetFromReload records that node has read c from file, during a reload or at its start.
func (c *ConfigVersion) SetFromReload(node, file string, atStart bool) {
	c.Author, c.Comment = FileAuthor(node), reloadComment+file
	if atStart {
		c.Comment = startComment + file
	}
}

// IsFromReload reports whether SetFromReload was called. A first or imported version can have the same author.
func (c *ConfigVersion) IsFromReload() bool {
	return IsFileAuthor(c.Author) && (strings.HasPrefix(c.Comment, reloadComment) || strings.HasPrefix(c.Comment, startComment))
}
