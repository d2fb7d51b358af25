//go:build !unix

package cli

// switchToOwnerOf does nothing on systems without Unix users.
func switchToOwnerOf(string) error { return nil }
