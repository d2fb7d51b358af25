package store

import "io"

// SyncingWriter wraps a writer, and calls Sync after every 2 MiB, so that each sync is short. A
// long sync would delay the sync of the Raft log on the same disk, and with it every claim that is
// waiting to commit.
type SyncingWriter struct {
	To       io.Writer
	Sync     func() error
	unsynced int
}

// Write implements io.Writer.
func (s *SyncingWriter) Write(p []byte) (int, error) {
	n, err := s.To.Write(p)
	s.unsynced += n
	if err == nil && s.unsynced >= syncEveryBytes {
		err = s.Sync()
		s.unsynced = 0
	}
	return n, err
}
