package dispatcher

import (
	"container/heap"
	"context"
	"sync"
	"time"
)

// schedule is the one timer of a dispatcher: a heap of slots, earliest first. A slot is in
// it at most once. Times are of the monotonic clock.
type schedule struct {
	// gate is the end of the start delay: nothing is due before it.
	gate time.Time
	wake chan struct{}

	mu    sync.Mutex
	slots slotHeap
}

// slot is something that will be due. It belongs to whoever pushes it.
type slot struct {
	// fire is called by a worker when it is due; it must not block for long.
	fire func()
	// epoch is the one whose end drops the slot; nil for none.
	epoch *epoch
	// owner chooses the team's queue from which the slot fires; nil for the shared workers.
	owner *ownership

	at time.Time
	// index is the place in the heap plus one, 0 for a slot that is not in it.
	index int
}

func newSchedule(gate time.Time) *schedule {
	return &schedule{gate: gate, wake: make(chan struct{}, 1)}
}

// push schedules s for at, instead of any other time.
func (q *schedule) push(s *slot, at time.Time) {
	q.mu.Lock()
	s.at = at
	if s.index > 0 {
		heap.Fix(&q.slots, s.index-1)
	} else {
		heap.Push(&q.slots, s)
	}
	first := s.index == 1
	q.mu.Unlock()
	if first {
		poke(q.wake)
	}
}

// pushEarlier schedules s for at, unless it is scheduled for earlier.
func (q *schedule) pushEarlier(s *slot, at time.Time) {
	q.mu.Lock()
	if s.index == 0 {
		s.at = at.Add(forever)
		heap.Push(&q.slots, s)
	}
	q.mu.Unlock()
	q.advance(s, at)
}

// advance schedules s for at if it is scheduled for later.
func (q *schedule) advance(s *slot, at time.Time) {
	q.mu.Lock()
	early := s.index > 0 && at.Before(s.at)
	if early {
		s.at = at
		heap.Fix(&q.slots, s.index-1)
	}
	q.mu.Unlock()
	if early {
		poke(q.wake)
	}
}

// due returns when s is due, by the monotonic clock; false if it is not scheduled.
func (q *schedule) due(s *slot) (at time.Time, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return later(s.at, q.gate), s.index > 0
}

// remove removes s, if it is scheduled.
func (q *schedule) remove(s *slot) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s.index > 0 {
		heap.Remove(&q.slots, s.index-1)
	}
}

// drop removes all slots of an epoch.
func (q *schedule) drop(of *epoch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := q.slots[:0]
	for _, s := range q.slots {
		if s.epoch == of {
			s.index = 0
			continue
		}
		kept = append(kept, s)
	}
	clear(q.slots[len(kept):])
	q.slots = kept
	for i, s := range q.slots {
		s.index = i + 1
	}
	heap.Init(&q.slots)
}

// pop removes and returns one slot that is due at now. If none is, it returns how long to
// wait.
func (q *schedule) pop(now time.Time) (s *slot, wait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.slots) == 0 {
		return nil, forever
	}
	at := q.slots[0].at
	if at.Before(q.gate) {
		at = q.gate
	}
	if wait := at.Sub(now); wait > 0 {
		return nil, wait
	}
	return heap.Pop(&q.slots).(*slot), 0
}

// forever is a wait for an empty schedule: a push interrupts it.
const forever = time.Hour

// run hands due slots to the workers, in order, until ctx ends. While all workers are busy
// it waits for one.
func (q *schedule) run(ctx context.Context, workers chan<- *slot) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		s, wait := q.pop(time.Now())
		if s != nil {
			select {
			case workers <- s:
			case <-ctx.Done():
				return
			}
			continue
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-q.wake:
		case <-ctx.Done():
			return
		}
	}
}

// poke leaves a signal in a channel with room for one.
func poke(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// slotHeap implements heap.Interface.
type slotHeap []*slot

func (h slotHeap) Len() int           { return len(h) }
func (h slotHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }

func (h slotHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i+1, j+1
}

// Push is for package heap.
func (h *slotHeap) Push(x any) {
	s := x.(*slot)
	*h = append(*h, s)
	s.index = len(*h)
}

// Pop is for package heap.
func (h *slotHeap) Pop() any {
	old := *h
	s := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	s.index = 0
	return s
}
