//go:build !unix

package cli

// restrictUmask does nothing on systems without Unix file modes.
func restrictUmask() {}
