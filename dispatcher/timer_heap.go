package dispatcher

import (
	"container/heap"
	"context"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// schedule is the dispatcher's only timer. It is a heap of slots, earliest first, and holds each
// slot at most once. All times are monotonic.
type schedule struct {
	// notBefore is the end of the start delay. No slot fires before it.
	notBefore time.Time
	wake      chan struct{}

	mu    sync.Mutex
	slots slotHeap
}

// slot is a function call that can be scheduled.
type slot struct {
	// fire is called by a worker when the slot is due. It must not block for long.
	fire func()
	// run is the configRun whose end drops the slot, or nil.
	run *configRun

	at time.Time
	// index is the position in the heap plus one, or 0 if the slot is not scheduled.
	index int
}

func newSchedule(notBefore time.Time) *schedule {
	return &schedule{notBefore: notBefore, wake: make(chan struct{}, 1)}
}

// push schedules s for the given time, replacing its current time if it is already scheduled.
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
		trySignal(q.wake)
	}
}

// pushEarlier schedules s for the given time, unless it is already scheduled for an earlier one.
func (q *schedule) pushEarlier(s *slot, at time.Time) {
	q.mu.Lock()
	if s.index == 0 {
		s.at = at.Add(forever)
		heap.Push(&q.slots, s)
	}
	q.mu.Unlock()
	q.advance(s, at)
}

// advance moves s to the given time if that is earlier than its current time. It ignores an unscheduled slot.
func (q *schedule) advance(s *slot, at time.Time) {
	q.mu.Lock()
	early := s.index > 0 && at.Before(s.at)
	if early {
		s.at = at
		heap.Fix(&q.slots, s.index-1)
	}
	q.mu.Unlock()
	if early {
		trySignal(q.wake)
	}
}

// due returns the time at which s fires. ok is false if s is not scheduled.
func (q *schedule) due(s *slot) (at time.Time, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return model.MaxTime(s.at, q.notBefore), s.index > 0
}

// remove removes s, if it is scheduled.
func (q *schedule) remove(s *slot) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s.index > 0 {
		heap.Remove(&q.slots, s.index-1)
	}
}

// drop removes all slots of a run.
func (q *schedule) drop(run *configRun) {
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := q.slots[:0]
	for _, s := range q.slots {
		if s.run == run {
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

// pop removes and returns a slot that is due at the given time. If none is due, it returns how long to wait.
func (q *schedule) pop(now time.Time) (s *slot, wait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.slots) == 0 {
		return nil, forever
	}
	at := q.slots[0].at
	if at.Before(q.notBefore) {
		at = q.notBefore
	}
	if wait := at.Sub(now); wait > 0 {
		return nil, wait
	}
	return heap.Pop(&q.slots).(*slot), 0
}

// forever is the timeout of a wait that some event is expected to end much sooner.
const forever = time.Hour

// run passes due slots to the workers, in order, until ctx is canceled. It blocks while all workers are busy.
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

// trySignal sends on c, which has a buffer of one, unless a signal is already pending.
func trySignal(c chan<- struct{}) {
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

// Push implements heap.Interface.
func (h *slotHeap) Push(x any) {
	s := x.(*slot)
	*h = append(*h, s)
	s.index = len(*h)
}

// Pop implements heap.Interface.
func (h *slotHeap) Pop() any {
	old := *h
	s := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	s.index = 0
	return s
}
