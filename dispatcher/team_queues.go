package dispatcher

import (
	"context"
	"sync"
	"sync/atomic"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
)

// teamQueues fires the slots of groups whose alerts all belong to one team. A team's silences and
// inhibition rules can make these ticks slow, so each team has its own queue and goroutines, and
// never occupies the shared workers.
type teamQueues struct {
	// maxWorkers is the number of slots that one team may fire concurrently.
	maxWorkers int
	// running tracks the goroutines.
	running *sync.WaitGroup

	mu sync.Mutex
	// byTeam has an entry for each team with a queued or firing slot.
	byTeam map[string]*teamQueue
}

type teamQueue struct {
	// queue holds each slot at most once. queued is the set of the slots in it.
	queue   []*slot
	queued  map[*slot]bool
	workers int
}

func newTeamQueues(maxWorkers int, running *sync.WaitGroup) *teamQueues {
	return &teamQueues{maxWorkers: maxWorkers, running: running, byTeam: make(map[string]*teamQueue)}
}

// fire runs the slot at once if it belongs to no team. Otherwise it adds the slot to the team's
// queue, from where it runs later unless ctx is canceled first.
func (qs *teamQueues) fire(ctx context.Context, s *slot) {
	team := s.owner.team()
	if team == nil {
		s.fire()
		return
	}
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byTeam[team.Name]
	if q == nil {
		q = &teamQueue{queued: make(map[*slot]bool)}
		qs.byTeam[team.Name] = q
	}
	if q.queued[s] {
		return
	}
	q.queue, q.queued[s] = append(q.queue, s), true
	if q.workers < qs.maxWorkers {
		q.workers++
		qs.running.Go(func() {
			for s := qs.next(ctx, team.Name); s != nil; s = qs.next(ctx, team.Name) {
				s.fire()
			}
		})
	}
}

// next pops a slot from a team's queue. If it returns nil, the calling goroutine must exit.
func (qs *teamQueues) next(ctx context.Context, team string) *slot {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byTeam[team]
	if len(q.queue) == 0 || ctx.Err() != nil {
		if q.workers--; q.workers == 0 {
			delete(qs.byTeam, team)
		}
		return nil
	}
	s := q.queue[0]
	q.queue[0], q.queue = nil, q.queue[1:]
	delete(q.queued, s)
	return s
}

// ownership tracks whether one team owns all alerts that a group has ever had. It is safe for
// concurrent use.
type ownership struct {
	firstOwner atomic.Pointer[config.Team]
	// shared is set once an alert belongs to another team, or to none.
	shared atomic.Bool
}

// observe must be called for each alert that joins the group.
func (o *ownership) observe(teams config.Teams, ls alert.Labels) {
	if len(teams) == 0 || o.shared.Load() {
		return
	}
	if t := o.firstOwner.Load(); t != nil && t.Matchers.Match(ls) {
		return
	}
	if t := teams.Owner(ls); t == nil || !o.firstOwner.CompareAndSwap(nil, t) && o.firstOwner.Load() != t {
		o.shared.Store(true)
	}
}

// team returns the owning team. It returns nil if there is no single owner, or if o is nil.
func (o *ownership) team() *config.Team {
	if o == nil || o.shared.Load() {
		return nil
	}
	return o.firstOwner.Load()
}
