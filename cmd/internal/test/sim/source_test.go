package sim_test

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"tocsin/cmd/internal/app"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// alertNames lists the alerts of a run. a and b share a group, c has its own, and d goes to the
// other receiver.
var alertNames = []string{"a", "b", "c", "d"}

var groupOf = map[string]string{"a": "1", "b": "1", "c": "2", "d": "3"}

// source holds the true state of an alert and resends it to the nodes, as Prometheus does.
type source struct {
	w    *simulation
	i    int
	name string
	hash model.AlertHash
	kick chan struct{}

	mu     sync.Mutex // guards the rest
	firing bool
	// seq numbers the states of the alert.
	seq           int
	starts, ended time.Time
	// changed is when the state last changed.
	changed time.Time
	on      bool
	reach   map[int]bool
	// since holds the start of uninterrupted posting to each node.
	since map[int]time.Time
	// until is when the last posted firing state expires.
	until time.Time
	// lapsed is when the alert last timed out on all nodes before it was posted as firing again.
	lapsed time.Time
}

func (w *simulation) newSource(i int, name string) *source {
	s := &source{w: w, i: i, name: name, kick: make(chan struct{}, 1), on: true, since: make(map[int]time.Time)}
	s.hash = alert.NewLabels(map[string]string{"alertname": name, "g": groupOf[name]}).Hash()
	s.reachAll()
	return s
}

func (s *source) run() {
	t := time.NewTicker(resendInterval)
	defer t.Stop()
	for {
		select {
		case <-s.w.quit:
			return
		case <-t.C:
		case <-s.kick:
		}
		s.postAll()
	}
}

func (s *source) poke() {
	select {
	case s.kick <- struct{}{}:
	default:
	}
}

// set changes the alert's true state.
func (s *source) set(firing bool) {
	s.mu.Lock()
	if s.firing != firing {
		s.firing, s.changed = firing, time.Now()
		s.seq++
		if firing {
			s.starts = s.changed
		} else {
			s.ended = s.changed
		}
	}
	s.mu.Unlock()
	s.w.logf("%s fires: %v #%d", s.name, firing, s.seq)
	s.poke()
}

func (s *source) setOn(on bool) {
	s.mu.Lock()
	s.on = on
	s.mu.Unlock()
	s.poke()
}

func (s *source) reachAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reach = nil
}

func (s *source) reachOnly(nodes ...int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reach = make(map[int]bool)
	for _, n := range nodes {
		s.reach[n] = true
	}
}

// postAll posts the alert to all reachable nodes.
func (s *source) postAll() {
	s.mu.Lock()
	seq, on, firing, starts, ended := s.seq, s.on, s.firing, s.starts, s.ended
	s.mu.Unlock()
	now := time.Now()
	if seq == 0 {
		return
	}
	ends := ended
	if firing {
		ends = now.Add(alertTTL)
	}
	body := fmt.Sprintf(`[{"labels":{"alertname":%q,"g":%q},"annotations":{"seq":"%d"},"startsAt":%q,"endsAt":%q}]`,
		s.name, groupOf[s.name], seq, starts.Format(time.RFC3339Nano), ends.Format(time.RFC3339Nano))
	for _, m := range s.w.members {
		node, up := m.up()
		_, started := m.runningNode()
		reached := on && up && s.reaches(m.i)
		s.mu.Lock()
		if !reached {
			delete(s.since, m.i)
		} else if s.since[m.i].Before(started) {
			s.since[m.i] = now
		}
		if reached && firing {
			if now.After(s.until) {
				s.lapsed = s.until
			}
			s.until = ends
		}
		s.mu.Unlock()
		if reached {
			m.current().run(func() { s.post(m, node, body) })
		}
	}
}

func (s *source) reaches(i int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reach == nil || s.reach[i]
}

// post posts the alert to a node. Ingestion must never block.
func (s *source) post(m *member, node *app.Node, body string) {
	began := time.Now()
	resp := callAPI(node, http.MethodPost, "/api/v2/alerts", body)
	if resp.Code != http.StatusOK {
		s.w.violate("post", "%s responded with %d to alerts: %s", m.name, resp.Code, resp.Body)
	}
	if took := time.Since(began); took > 50*time.Millisecond {
		s.w.violate("post", "%s took %v for alerts", m.name, took)
	}
}

// truth is a snapshot of a source's state.
type truth struct {
	firing  bool
	seq     int
	changed time.Time
	on      bool
	until   time.Time
}

func (s *source) truth() truth {
	s.mu.Lock()
	defer s.mu.Unlock()
	return truth{s.firing, s.seq, s.changed, s.on, s.until}
}

// refiredSince reports whether an alert timed out on all nodes after since, and was then posted as
// firing again. The nodes see a new occurrence, although the source's sequence number is unchanged.
func (w *simulation) refiredSince(alert string, since time.Time) bool {
	return slices.ContainsFunc(w.alerts, func(s *source) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.name == alert && s.lapsed.After(since)
	})
}

// postedSince returns the start of uninterrupted posting to m, or the zero time if the source does
// not reach m.
func (s *source) postedSince(m *member) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.since[m.i]
}

// fires reports whether the alert is firing as far as the nodes can know. If the source is off, the
// alert fires until its last post expires.
func (t truth) fires() bool {
	return t.firing && (t.on || time.Now().Before(t.until))
}

func (s *source) receiver() string {
	if s.name == "d" {
		return "other"
	}
	return "team"
}
