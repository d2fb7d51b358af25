// Package nodearchive collects, encodes and places the files that a node needs besides a backup.
//
// An archive is a gzipped tar file, which may be encrypted with age. [Read] also accepts what GNU tar
// makes of the files in a node's files.list, but gives their secrets only to root and the service. Owners
// count only by name, because another machine gives the numbers to other users. No function follows a link,
// because teams and the service own some of the directories that root works in.
package nodearchive
