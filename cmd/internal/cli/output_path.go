package cli

import (
	"io"
	"os"
)

// checkOutputPath returns an error if path exists and is not a regular file. Root would otherwise replace a device, or
// write through another user's link. The directories in path may be links.
func checkOutputPath(path string) error {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return usageErrorf("%s is not a regular file\nHint: name a file; for a link, name its target", path)
	}
	return nil
}

// leadsToStream reports whether path, such as /dev/stdout, is another name for w.
func leadsToStream(path string, w io.Writer) bool {
	f, isFile := w.(*os.File)
	if !isFile {
		return false
	}
	target, targetErr := os.Stat(path)
	stream, streamErr := f.Stat()
	return targetErr == nil && streamErr == nil && os.SameFile(target, stream)
}
