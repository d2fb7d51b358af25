package store

import "io"

// SyncingWriter passes writes on to the writer in its field To, and calls Sync after every 2 MiB.
// That keeps each sync short, which matters because a claim cannot commit until the Raft log is
// synced, and that sync has to wait for this one on the same disk.
type SyncingWriter struct {
	To       io.Writer
	Sync     func() error
	unsynced int
}

// Write implements io.Writer.
func (s *SyncingWriter) Write(p []byte) (int, error) {
	n, err := s.To.Write(p)
	if s.unsynced += n; err == nil && s.unsynced >= syncEveryBytes {
		s.unsynced, err = 0, s.Sync()
	}
	return n, err
}
