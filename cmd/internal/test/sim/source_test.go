package sim_test

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cmd/internal/app"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// alertNames lists the alerts of a run. a and b share a group, c has its own, and d goes to the
// other receiver.
var alertNames = []string{"a", "b", "c", "d"}

var groupOf = map[string]string{"a": "1", "b": "1", "c": "2", "d": "3"}

// source holds the true state of an alert and reposts it to the nodes, as Prometheus does.
type source struct {
	sim     *simulation
	index   int
	name    string
	hash    model.AlertHash
	postNow chan struct{}
	firings firings
	// page is set while a new firing has yet to page.
	page atomic.Pointer[owedPage]
	// flushedAt maps each *process to the time.Time of its last flush with the alert.
	flushedAt sync.Map
	// acked is set once a step has tried to acknowledge the alert.
	acked atomic.Bool

	mu     sync.Mutex // guards the rest
	firing bool
	// seq numbers the states of the alert.
	seq               int
	startsAt, endedAt time.Time
	// changedAt is when the state last changed.
	changedAt time.Time
	// posting is false while the source is switched off.
	posting bool
	// oneShot is set if the current state comes from fireOnce, and so is not reposted.
	oneShot bool
	// reachable holds the indexes of the nodes that the source can reach. Nil means all nodes.
	reachable map[int]bool
	// postingSince holds the start of uninterrupted posting to each node.
	postingSince map[int]time.Time
	// expiresAt is when the last posted firing state expires.
	expiresAt time.Time
	// timedOutAt is when the alert last timed out on all nodes before it was posted as firing
	// again.
	timedOutAt time.Time
}

func (sim *simulation) newSource(i int, name string) *source {
	s := &source{sim: sim, index: i, name: name, postNow: make(chan struct{}, 1), posting: true, postingSince: make(map[int]time.Time)}
	s.hash = alert.NewLabels(map[string]string{"alertname": name, "g": groupOf[name]}).Hash()
	s.reachAll()
	return s
}

func (s *source) run() {
	t := time.NewTicker(repostInterval)
	defer t.Stop()
	for {
		select {
		case <-s.sim.quit:
			return
		case <-t.C:
		case <-s.postNow:
		}
		if !s.state().oneShot {
			s.postAll(alertTTL)
		}
	}
}

func (s *source) requestPost() {
	select {
	case s.postNow <- struct{}{}:
	default:
	}
}

// setFiring changes the alert's true state.
func (s *source) setFiring(firing bool) {
	if firing {
		s.sim.expectPage(s)
	}
	s.mu.Lock()
	s.oneShot = false
	if s.firing != firing {
		s.firing, s.changedAt = firing, time.Now()
		s.seq++
		if firing {
			s.startsAt = s.changedAt
		} else {
			s.endedAt = s.changedAt
		}
	}
	s.sim.logf("%s fires: %v #%d", s.name, firing, s.seq)
	s.mu.Unlock()
	s.requestPost()
}

// fireOnce posts a new firing that expires after ttl, as a script does, and waits for its end. It does
// nothing if the alert is firing.
func (s *source) fireOnce(ttl time.Duration) {
	s.sim.expectPage(s)
	s.mu.Lock()
	if s.firing {
		s.mu.Unlock()
		return
	}
	s.seq++
	seq := s.seq
	s.firing, s.oneShot = true, true
	s.startsAt, s.changedAt = time.Now(), time.Now()
	s.mu.Unlock()
	s.sim.logf("%s fires for %v: #%d", s.name, ttl, seq)
	s.postAll(ttl)
	s.mu.Lock()
	clear(s.postingSince)
	s.mu.Unlock()

	time.Sleep(ttl)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.oneShot && s.seq == seq {
		s.firing = false
		s.endedAt, s.changedAt = time.Now(), time.Now()
	}
}

func (s *source) setPosting(on bool) {
	s.mu.Lock()
	s.posting = on
	s.mu.Unlock()
	s.requestPost()
}

func (s *source) reachAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reachable = nil
}

func (s *source) reachOnly(nodes ...int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reachable = make(map[int]bool)
	for _, n := range nodes {
		s.reachable[n] = true
	}
}

// postAll posts the alert to all reachable nodes. A firing alert is valid for ttl.
func (s *source) postAll(ttl time.Duration) {
	s.mu.Lock()
	seq, on, firing, starts, ended := s.seq, s.posting, s.firing, s.startsAt, s.endedAt
	s.mu.Unlock()
	now := time.Now()
	if seq == 0 {
		return
	}
	ends := ended
	if firing {
		ends = now.Add(ttl)
	}
	body := fmt.Sprintf(`[{"labels":{"alertname":%q,"g":%q},"annotations":{"seq":"%d"},"startsAt":%q,"endsAt":%q}]`,
		s.name, groupOf[s.name], seq, starts.Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
	for _, m := range s.sim.members {
		node, up := m.upNode()
		_, started := m.runningNode()
		reached := on && up && s.reaches(m.index)
		s.mu.Lock()
		if !reached {
			delete(s.postingSince, m.index)
		} else if s.postingSince[m.index].Before(started) {
			s.postingSince[m.index] = now
		}
		if reached && firing {
			if now.After(s.expiresAt) {
				s.timedOutAt = s.expiresAt
			}
			s.expiresAt = ends
		}
		s.mu.Unlock()
		if reached {
			m.currentProcess().run(func() { s.post(m, node, body) })
		}
	}
}

func (s *source) reaches(i int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reachable == nil || s.reachable[i]
}

// post posts the alert to a node. Ingestion must never block.
func (s *source) post(m *member, node *app.Node, body string) {
	began := time.Now()
	resp := callAPI(node, http.MethodPost, "/api/v2/alerts", body)
	if resp.Code != http.StatusOK {
		s.sim.violate("post", "%s responded with %d to alerts: %s", m.name, resp.Code, resp.Body)
	}
	if took := time.Since(began); took > 50*time.Millisecond {
		s.sim.violate("post", "%s took %v for alerts", m.name, took)
	}
}

// sourceState is a snapshot of the true state of an alert.
type sourceState struct {
	firing    bool
	seq       int
	changedAt time.Time
	posting   bool
	oneShot   bool
	expiresAt time.Time
}

func (s *source) state() sourceState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sourceState{s.firing, s.seq, s.changedAt, s.posting, s.oneShot, s.expiresAt}
}

// refiredSince reports whether an alert timed out on all nodes after the time since, and was then
// posted as firing again. The nodes see a new occurrence, although the source's sequence number is
// unchanged.
func (sim *simulation) refiredSince(alert string, since time.Time) bool {
	return slices.ContainsFunc(sim.alerts, func(s *source) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.name == alert && s.timedOutAt.After(since)
	})
}

// postedSince returns the start of uninterrupted posting to m, or the zero time if the source does
// not reach m.
func (s *source) postedSince(m *member) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.postingSince[m.index]
}

// fires reports whether the alert is firing as far as the nodes can know. If the source is off, the
// alert fires until its last post expires.
func (t sourceState) fires() bool {
	return t.firing && (t.posting || time.Now().Before(t.expiresAt))
}

// sourceOf returns the source of an alert, or nil if it has none.
func (sim *simulation) sourceOf(alert string) *source {
	if i := slices.Index(alertNames, alert); i >= 0 {
		return sim.alerts[i]
	}
	return nil
}

func (s *source) receiver() string {
	if s.name == "d" {
		return "other"
	}
	return "team"
}
