package logthrottle

import (
	"maps"
	"sync"
	"time"
)

const (
	// interval is the minimum time between two messages with the same key.
	interval = time.Minute
	// maxKeys limits the messages in one interval, because a remote host can choose their keys.
	maxKeys = 1024
)

// Throttle allows one message a minute for each key. The zero value is ready to use. It is safe for
// concurrent use.
type Throttle struct {
	mu     sync.Mutex // guards recent
	recent map[string]message
}

// message is the last allowed message of a key.
type message struct {
	at time.Time
	// suppressed counts the repeats since then.
	suppressed int
}

func (m message) isRecent() bool { return time.Since(m.at) < interval }

// Allow reports whether a message with this key may be logged now.
func (t *Throttle) Allow(key string) bool {
	_, allowed := t.AllowCounted(key)
	return allowed
}

// AllowCounted is like Allow. With an allowed message, it also returns how many repeats it has suppressed
// since the last one.
func (t *Throttle) AllowCounted(key string) (suppressed int, allowed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last, known := t.recent[key]
	if known && last.isRecent() {
		last.suppressed++
		t.recent[key] = last
		return 0, false
	}
	if !known && !t.makeRoom() {
		return 0, false
	}
	t.recent[key] = message{at: time.Now()}
	return last.suppressed, true
}

// makeRoom reports whether another key fits. It keeps the recent keys, or a flood of new ones would
// defeat the limit.
func (t *Throttle) makeRoom() bool {
	if t.recent == nil {
		t.recent = make(map[string]message)
	}
	if len(t.recent) >= maxKeys {
		maps.DeleteFunc(t.recent, func(_ string, m message) bool { return !m.isRecent() })
	}
	return len(t.recent) < maxKeys
}
