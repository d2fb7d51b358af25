//go:build !linux

package doctor

// inspectDisks reports nothing, because nodes run only on Linux.
func inspectDisks(string) []Disk { return nil }

// countOpenFiles reports nothing, because nodes run only on Linux.
func countOpenFiles() (open int, limit uint64) { return 0, 0 }
