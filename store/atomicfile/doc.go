// Package atomicfile replaces files so that a crash leaves either the old or the new content.
//
// A rename is atomic, but it survives a power failure only once its directory has been synced.
// [Write] and [Copy] therefore rename the file and then sync the directory. Callers that must build
// the new file themselves, such as a database, rename it and then call [SyncDir].
package atomicfile
