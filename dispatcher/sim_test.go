package dispatcher_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
)

var (
	simSeed = flag.Uint64("sim.seed", 0, "run only this seed of the simulation")
	simRuns = flag.Uint64("sim.runs", 150, "how many seeds the simulation runs")
)

// sim is a cluster with random failures. Its receiver records the state of each alert, and its
// sources keep posting the true state, as Prometheus does.
type sim struct {
	*testCluster
	rng *rand.Rand
	// If faulty is set, nodes are killed and partitioned, and sends fail. Otherwise the ledger is
	// only slow, and ranks change.
	faulty bool
	conf   string
	// fires is the true state of each alert. starts and ended are when it last started to fire and
	// resolved. silenced marks the alerts that were ever silenced.
	fires    map[string]bool
	starts   map[string]time.Time
	ended    map[string]time.Time
	silenced map[string]bool
	// lastNotified is true for each alert whose last notification was as firing.
	lastNotified map[string]bool
	ids          map[string]int
	alive        []*node
	// outboxes holds the nodes' outbox files, and handles the handles of the live processes.
	outboxes []*outboxFile
	handles  []*outboxHandle
	logMu    sync.Mutex // guards log
	log      []string
	// faultsOver is set once no more failures are injected.
	faultsOver bool
}

// lockedSource is a source of random numbers that all goroutines of a run share.
type lockedSource struct {
	mu  sync.Mutex // guards src
	src rand.Source
}

func (l *lockedSource) Uint64() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.src.Uint64()
}

var simAlerts = []string{"a", "b", "c"}

func (s *sim) note(format string, args ...any) {
	s.logMu.Lock()
	defer s.logMu.Unlock()
	s.log = append(s.log, fmt.Sprintf("%v ", time.Since(s.t0))+fmt.Sprintf(format, args...))
}

// receive returns the receiver's responder. It may reject a message, or accept it and still report
// a failure.
func (s *sim) receive(n *node) func(context.Context, int, *notify.Message) notify.Result {
	return func(_ context.Context, _ int, m *notify.Message) notify.Result {
		s.mu.Lock()
		roll, faultsOver := s.rng.IntN(10), s.faultsOver
		delay := time.Duration(s.rng.IntN(400)) * ms
		s.mu.Unlock()
		time.Sleep(delay)
		if s.faulty && !faultsOver && (roll == 0 || roll == 2) {
			return notify.Result{Err: errRefused, Retryable: true, Unsent: roll == 2}
		}
		s.mu.Lock()
		var states []string
		for _, a := range m.Alerts {
			s.lastNotified[a.Alert.Name()] = !a.Resolved
			states = append(states, fmt.Sprint(a.Alert.Name(), !a.Resolved))
		}
		s.ids[m.DeliveryID]++
		s.note("%s notified %s (%s) %s roll %d", n.id, strings.Join(states, ","), m.Reason, m.DeliveryID[:6], roll)
		s.mu.Unlock()
		if s.faulty && !faultsOver && roll == 1 {
			return notify.Result{Err: errRefused, Retryable: true}
		}
		return notify.Result{}
	}
}

// refresh posts the true state of all alerts to every live node.
func (s *sim) refresh() {
	for _, n := range s.alive {
		if n.ledger.Quorum().Held {
			n.overlays.drain(s.ledger)
		}
		var batch []alert.Alert
		for _, name := range simAlerts {
			if _, known := s.starts[name]; !known {
				continue
			}
			end := n.now().Add(time.Minute)
			if !s.fires[name] {
				end = s.ended[name]
			}
			batch = append(batch, newAlert(name, s.starts[name], end, n.now()))
		}
		n.Post(batch)
	}
}

// startNodes starts the nodes.
func (s *sim) startNodes(size int) {
	for i := range size {
		b := newOutboxFile()
		withOutbox, handle := b.open(s.testCluster)
		n := s.addNode(i, size, withOutbox)
		s.outboxes, s.handles, s.alive = append(s.outboxes, b), append(s.handles, handle), append(s.alive, n)
		n.respond = s.receive(n)
		n.apply(1, s.conf)
	}
}

func (s *sim) step() {
	name := simAlerts[s.rng.IntN(len(simAlerts))]
	n := s.rng.IntN(len(s.alive))
	op := s.rng.IntN(12)
	if !s.faulty && op >= 8 {
		op = s.rng.IntN(8)
	}
	switch op {
	case 0, 1, 2, 3, 4:
		s.mu.Lock()
		s.fires[name] = !s.fires[name]
		if s.fires[name] {
			s.starts[name] = time.Now()
		} else {
			s.ended[name] = time.Now()
		}
		s.note("%s fires %v", name, s.fires[name])
		s.mu.Unlock()
	case 5:
		s.mu.Lock()
		s.silenced[name] = true
		s.mu.Unlock()
		duration := time.Duration(s.rng.IntN(30)) * sec
		s.silences.put("s"+name, name, time.Now(), time.Now().Add(duration))
		s.note("silence %s for %v", name, duration)
	case 6:
		s.alive[n].apply(1, s.conf)
		s.note("reload %s", s.alive[n].id)
	case 7:
		conn := s.alive[n].ledger
		conn.mu.Lock()
		conn.latency = time.Duration(s.rng.IntN(900)) * ms
		conn.rank = s.rng.IntN(3)
		conn.mu.Unlock()
	case 8, 9:
		s.kill(n)
	default:
		s.togglePartition(s.alive[n])
	}
}

// kill ends a node abruptly, and restarts it with the state on its disk.
func (s *sim) kill(i int) {
	old := s.alive[i]
	s.note("kill %s", old.id)
	old.ledger.mu.Lock()
	old.ledger.unresponsive, old.ledger.lostAt = true, time.Time{}
	partitioned := old.ledger.frozen != nil
	old.ledger.mu.Unlock()
	old.overlays.mu.Lock()
	old.overlays.gone = true
	old.overlays.mu.Unlock()
	old.gone.Store(true)
	s.handles[i].die()
	withOutbox, handle := s.outboxes[i].open(s.testCluster)
	s.handles[i] = handle
	fresh := s.addNode(i, 3, withOutbox)
	s.nodes = s.nodes[:len(s.nodes)-1]
	fresh.respond = s.receive(fresh)
	fresh.overlays.restart()
	fresh.ledger.mu.Lock()
	fresh.ledger.rank = old.ledger.rank
	fresh.ledger.mu.Unlock()
	if partitioned {
		fresh.loseQuorum()
	}
	fresh.apply(1, s.conf)
	s.alive[i] = fresh
	s.killed = append(s.killed, old)
}

// togglePartition partitions a node from the ledger, or reconnects it.
func (s *sim) togglePartition(n *node) {
	n.ledger.mu.Lock()
	partitioned := !n.ledger.lostAt.IsZero()
	n.ledger.reachable = 1 + s.rng.IntN(2)
	n.ledger.mu.Unlock()
	if partitioned {
		s.note("heal %s", n.id)
		n.regainQuorum()
	} else {
		s.note("partition %s", n.id)
		n.loseQuorum()
	}
}

func (s *sim) play() {
	for range 25 {
		s.step()
		for range 1 + s.rng.IntN(3) {
			s.refresh()
			time.Sleep(time.Duration(1+s.rng.IntN(4000)) * ms)
		}
	}
	s.mu.Lock()
	s.faultsOver = true
	s.mu.Unlock()
	for _, n := range s.alive {
		n.ledger.mu.Lock()
		partitioned := !n.ledger.lostAt.IsZero()
		n.ledger.latency, n.ledger.reachable = 0, 3
		n.ledger.mu.Unlock()
		if partitioned {
			n.regainQuorum()
		}
	}
	s.note("no more faults")
	for range 24 {
		s.refresh()
		time.Sleep(5 * sec)
	}
}

func (s *sim) check(t *testing.T, seed uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var violations []string
	for _, name := range simAlerts {
		if s.fires[name] && !s.lastNotified[name] {
			violations = append(violations, name+" fires and no one was notified (I1)")
		}
		if !s.fires[name] && s.lastNotified[name] && !s.silenced[name] {
			violations = append(violations, name+" has resolved and no one was notified (I1)")
		}
	}
	for id, n := range s.ids {
		if !s.faulty && n > 1 {
			violations = append(violations, fmt.Sprintf("%s was sent %d times (I2)", id, n))
		}
	}
	for i, n := range s.alive {
		if left := s.outboxes[i].len(); left != 0 {
			violations = append(violations, fmt.Sprintf("%d records in the outbox of %s (I18)", left, n.id))
		}
		if p := n.Pending(); p != 0 {
			violations = append(violations, fmt.Sprintf("%d deliveries pending on %s", p, n.id))
		}
	}
	if violations != nil {
		t.Errorf("seed %d (-sim.seed=%d):\n\t%s\n%s", seed, seed, strings.Join(violations, "\n\t"), strings.Join(s.log, "\n")+"\n"+s.dumpState())
	}
}

func TestSimulation(t *testing.T) {
	run := func(seed uint64) {
		// The repeat interval is longer than the simulation, so that no repeat hides a lost
		// notification.
		conf := simpleConfig("2s", "5s", "4h")
		withCluster(t, 0, conf, func(tc *testCluster) {
			s := &sim{
				testCluster: tc, rng: rand.New(&lockedSource{src: rand.NewPCG(seed, 1)}), faulty: seed%3 != 0, conf: conf,
				fires: map[string]bool{}, starts: map[string]time.Time{}, ended: map[string]time.Time{}, silenced: map[string]bool{},
				lastNotified: map[string]bool{}, ids: map[string]int{},
			}
			s.startNodes(3)
			s.play()
			s.check(t, seed)
			tc.nodes = s.alive
		})
	}
	if *simSeed != 0 {
		run(*simSeed)
		return
	}
	for seed := uint64(1); seed <= *simRuns && !t.Failed(); seed++ {
		run(seed)
	}
}

// dumpState formats the ledger and the overlays for a failure message.
func (s *sim) dumpState() string {
	var b strings.Builder
	names := map[string]string{}
	for _, n := range simAlerts {
		a := newAlert(n, s.t0, s.t0, s.t0)
		names[fmt.Sprint(uint64(a.Hash))] = n
	}
	text := func(v any) string {
		t := fmt.Sprint(v)
		for h, n := range names {
			t = strings.ReplaceAll(t, h, n)
		}
		return t
	}
	s.ledger.mu.Lock()
	defer s.ledger.mu.Unlock()
	for _, e := range s.ledger.entries {
		fmt.Fprintf(&b, "rev %d gen %d must %s maybe %s resolved %s claim %v\n", e.Rev, e.Gen, text(e.Must), text(e.Maybe), text(e.Resolved), e.Claim)
	}
	for origin, byKey := range s.gossip.stored {
		for _, o := range byKey {
			fmt.Fprintf(&b, "overlay stored by %s: seq %d base %d must %s maybe %s resolved %s\n", origin, o.Seq, o.BaseRev, text(o.Must), text(o.Maybe), text(o.Resolved))
		}
	}
	for _, m := range s.overlays {
		for origin, byKey := range m.received {
			for _, o := range byKey {
				fmt.Fprintf(&b, "%s received an overlay from %s: seq %d\n", m.node, origin, o.Seq)
			}
		}
	}
	return b.String()
}
