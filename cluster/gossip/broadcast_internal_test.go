package gossip

import (
	"strconv"
	"testing"
)

// A full queue drops the message that has been sent most often, and the newest of several such messages.
func TestFullQueueDropsTheMostSentMessage(t *testing.T) {
	q := newQueue(func() int { return 3 })
	put := func(name string) (dropped bool) { return q.put(name, []byte{0}) }
	put("twice")
	q.take(0, 1)
	put("once, older")
	put("once, newer")
	q.take(0, 3)
	for i := q.len(); i < maxQueued; i++ {
		if put(strconv.Itoa(i)) {
			t.Fatalf("message %d caused a drop, but the queue holds %d", i+1, maxQueued)
		}
	}
	if put(strconv.Itoa(maxQueued - 1)) {
		t.Fatal("replacing a queued message caused a drop")
	}
	for _, step := range []struct{ put, wantDropped string }{
		{"a", "twice"},
		{"b", "once, newer"},
		{"c", "once, older"},
		{"d", "d"}, // no queued message has been sent
	} {
		dropped := put(step.put)
		if _, kept := q.items[step.wantDropped]; kept || !dropped || q.len() != maxQueued {
			t.Fatalf("put(%q) = %t, keeps %q: %t, and leaves %d messages; want true, false and %d",
				step.put, dropped, step.wantDropped, kept, q.len(), maxQueued)
		}
	}
}
