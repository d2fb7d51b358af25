package store

import "io"

// SyncingWriter calls Sync after every 2 MiB that it writes to To. That keeps each sync short,
// which matters because the sync of a claim queues behind it on the same disk.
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
