package dispatcher

import (
	"context"
	"sync"
	"sync/atomic"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
)

// teamQueues fire the slots of groups that have only one team's alerts. A team's silences and
// inhibition rules can make the ticks of these groups slow, so each team has a queue and
// goroutines of its own, and never holds the workers that all other groups need.
type teamQueues struct {
	// width is how many slots of one team fire at the same time.
	width int
	// running owns the goroutines.
	running *sync.WaitGroup

	mu sync.Mutex
	// of has the teams with a slot that waits or fires.
	of map[string]*teamQueue
}

type teamQueue struct {
	// queue has each slot at most once; queued has the same slots.
	queue   []*slot
	queued  map[*slot]bool
	workers int
}

func newTeamQueues(width int, running *sync.WaitGroup) *teamQueues {
	return &teamQueues{width: width, running: running, of: make(map[string]*teamQueue)}
}

// fire fires s at once if it belongs to no team. Otherwise it queues s, which then fires unless
// ctx ends first.
func (qs *teamQueues) fire(ctx context.Context, s *slot) {
	team := s.owner.team()
	if team == nil {
		s.fire()
		return
	}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.of[team.Name]
	if q == nil {
		q = &teamQueue{queued: make(map[*slot]bool)}
		qs.of[team.Name] = q
	}
	if q.queued[s] {
		return
	}
	q.queue, q.queued[s] = append(q.queue, s), true
	if q.workers < qs.width {
		q.workers++
		qs.running.Go(func() {
			for s := qs.next(ctx, team.Name); s != nil; s = qs.next(ctx, team.Name) {
				s.fire()
			}
		})
	}
}

// next takes a slot from a team's queue. If it returns nil, the calling goroutine must end.
func (qs *teamQueues) next(ctx context.Context, team string) *slot {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.of[team]
	if len(q.queue) == 0 || ctx.Err() != nil {
		if q.workers--; q.workers == 0 {
			delete(qs.of, team)
		}
		return nil
	}
	s := q.queue[0]
	q.queue[0], q.queue = nil, q.queue[1:]
	delete(q.queued, s)
	return s
}

// ownership says which team owns all alerts that a group has had. It is safe for concurrent use.
type ownership struct {
	first atomic.Pointer[config.Team]
	// shared is set by an alert of another team, or of none.
	shared atomic.Bool
}

// note is called for each alert of the group.
func (o *ownership) note(teams config.Teams, ls alert.Labels) {
	if len(teams) == 0 || o.shared.Load() {
		return
	}
	if t := o.first.Load(); t != nil && t.Matchers.Match(ls) {
		return
	}
	if t := teams.Owner(ls); t == nil || !o.first.CompareAndSwap(nil, t) && o.first.Load() != t {
		o.shared.Store(true)
	}
}

// team returns nil if no single team owns the alerts, or if o is nil.
func (o *ownership) team() *config.Team {
	if o == nil || o.shared.Load() {
		return nil
	}
	return o.first.Load()
}
