package model

// SilenceLog lists the latest writes of silences, newest first, so that readers of a state need
// not compare all silences to find the changed ones. It is immutable, and exists only in memory.
type SilenceLog struct {
	silence *Silence
	prev    *SilenceLog
	length  int
}

// maxSilenceLog limits the length of a log. Appending to a full log starts a new one.
const maxSilenceLog = 1024

// Append returns a log that extends l with a write of s. After a change that is not a write, such
// as a deletion, start a new, empty log instead.
func (l *SilenceLog) Append(s *Silence) *SilenceLog {
	if l.length == maxSilenceLog {
		return new(SilenceLog)
	}
	return &SilenceLog{s, l, l.length + 1}
}

// Since returns the newest version of each silence that was appended after old. It returns false if
// l was not built by appending to old, or if either is nil.
func (l *SilenceLog) Since(old *SilenceLog) ([]*Silence, bool) {
	var written []*Silence
	seen := make(map[string]bool)
	for ; l != nil; l = l.prev {
		if l == old {
			return written, true
		}
		if s := l.silence; s != nil && !seen[s.ID] {
			seen[s.ID], written = true, append(written, s)
		}
	}
	return nil, false
}
