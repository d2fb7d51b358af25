package model

// SilenceLog lists the latest writes of silences, newest first. It lets a reader find the changed
// silences without comparing all of them. It is immutable, and exists only in memory.
type SilenceLog struct {
	silence *Silence
	prev    *SilenceLog
	length  int
}

// maxSilenceLog limits the length of a log. Appending to a full log starts a new one.
const maxSilenceLog = 1024

// Append returns a log that extends l with a write of s. A log cannot represent a deletion, so
// start a new, empty log after one.
func (l *SilenceLog) Append(s *Silence) *SilenceLog {
	if l.length == maxSilenceLog {
		return new(SilenceLog)
	}
	return &SilenceLog{s, l, l.length + 1}
}

// Since returns the newest version of each silence that was written since the earlier log. It
// returns false if l is not an extension of that log, or if either is nil.
func (l *SilenceLog) Since(earlier *SilenceLog) ([]*Silence, bool) {
	var written []*Silence
	seen := make(map[string]bool)
	for ; l != nil; l = l.prev {
		if l == earlier {
			return written, true
		}
		if s := l.silence; s != nil && !seen[s.ID] {
			seen[s.ID] = true
			written = append(written, s)
		}
	}
	return nil, false
}
