package alert

import (
	"slices"
	"sync"
	"sync/atomic"
)

// subscribers is the list of a Store's subscribers.
type subscribers struct {
	mu      sync.Mutex                    // serializes changes of the list
	all     atomic.Pointer[[]*subscriber] // copy-on-write; nil if there are no subscribers
	buffers sync.Pool                     // of *[]Change
}

type subscriber struct {
	notify func(changes []Change, from Origin)
}

// Subscribe registers a callback. Every Put, Merge and Raise that changes something calls it before
// returning. The callback receives the changes in the order of the batch. They include refreshes,
// but not updates that had no effect. Calling cancel unsubscribes without waiting for calls in
// progress.
//
// The callback runs concurrently on the updating goroutines, with no store lock held. It must not
// block, and must not retain the slice, which is reused. Changes of one record can arrive out of
// order, so use Record.Load for the current state.
func (s *Store) Subscribe(notify func(changes []Change, from Origin)) (cancel func()) {
	sub := &subscriber{notify: notify}
	s.subs.edit(func(all []*subscriber) []*subscriber { return append(slices.Clip(all), sub) })
	return func() {
		s.subs.edit(func(all []*subscriber) []*subscriber {
			return slices.DeleteFunc(slices.Clone(all), func(o *subscriber) bool { return o == sub })
		})
	}
}

func (s *subscribers) edit(change func([]*subscriber) []*subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := change(s.list())
	if len(all) == 0 {
		s.all.Store(nil)
		return
	}
	s.all.Store(&all)
}

func (s *subscribers) list() []*subscriber {
	if all := s.all.Load(); all != nil {
		return *all
	}
	return nil
}

// buffer returns an empty slice for collecting changes, or nil if subs is empty.
func (s *subscribers) buffer(subs []*subscriber) *[]Change {
	if len(subs) == 0 {
		return nil
	}
	if r, ok := s.buffers.Get().(*[]Change); ok {
		return r
	}
	return new([]Change)
}

// publish passes the changes in buf to subs, and returns buf to the pool.
func (s *subscribers) publish(subs []*subscriber, buf *[]Change, from Origin) {
	if buf == nil {
		return
	}
	if len(*buf) > 0 {
		for _, sub := range subs {
			sub.notify(*buf, from)
		}
	}
	if cap(*buf) > maxPooledChanges {
		return
	}
	clear(*buf) // do not keep alerts alive
	*buf = (*buf)[:0]
	s.buffers.Put(buf)
}

// maxPooledChanges is the capacity of the largest buffer that is reused.
const maxPooledChanges = 4096
