package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"tocsin/cluster/lifecycle"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

const (
	// rejoinTime is the time that I26 allows for all nodes to vote again, once a recovery is due.
	rejoinTime = 45 * time.Second
	// replaceTime is how long a cluster with a quorum takes to replace a member that did not announce
	// its shutdown.
	replaceTime = 90 * time.Second
)

// podScenarios lists what can happen to a StatefulSet. Each function returns the number of
// recoveries that it expects.
var podScenarios = []struct {
	name     string
	replicas []int
	play     func(*statefulSet) (recoveries uint64)
}{
	{"lost", []int{2, 3, 3, 5}, (*statefulSet).loseMajority},
	{"partition", []int{3, 3, 5}, (*statefulSet).partition},
	{"force-deleted", []int{3, 3, 5}, (*statefulSet).forceDelete},
	{"scale-down", []int{3, 3, 5}, (*statefulSet).scaleDown},
	{"rolling-update", []int{3}, (*statefulSet).rollWithoutReadiness},
}

// TestAutoRecover checks I26. Each scenario runs one seed by default.
func TestAutoRecover(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runInParallel(t)
	first, runs := *simFirst, uint64(seedCount(1))
	if *simSeed != 0 {
		first, runs = *simSeed, 1
	}
	for _, scenario := range podScenarios {
		for seed := first; seed < first+runs; seed++ {
			t.Run(fmt.Sprint(scenario.name, "/seed=", seed), func(t *testing.T) {
				runMultiSite(t, seed, func(sim *multiSite) {
					s := newStatefulSet(sim, oneOf(sim, scenario.replicas))
					silence := s.pods[0].silence("none")
					sim.rules = []*alertRule{{name: "a", region: "a"}}
					sim.toggle(sim.rules[0])
					sim.advance(2*time.Second + sim.randomDuration(3*time.Second))
					s.wantOutcome(scenario.play(s), silence)
				})
			})
		}
	}
}

// wantOutcome checks that the pods have kept a silence that all of them had, report the expected
// number of recoveries, and notify.
func (s *statefulSet) wantOutcome(recoveries uint64, silence string) {
	s.sim.toggle(s.sim.rules[0])
	s.sim.advance(3 * groupInterval)
	s.sim.wantReceiverUpToDate("I1")
	s.wantSilence(silence)
	for _, p := range s.pods {
		forks := backup.ForksOf(p.node.Machine().View())
		if uint64(len(forks)) != recoveries || slices.ContainsFunc(forks, func(f backup.Fork) bool { return f.Reason != model.ForkAutoRecovered }) {
			s.sim.violate("I26: %s has the origins %+v, want %d automatic recoveries", p.name, forks, recoveries)
		}
	}
	var log struct{ Audit []struct{ Who string } }
	s.pods[0].call("GET", "/api/tocsin/v1/audit?action=cluster.fork", nil, &log)
	if uint64(len(log.Audit)) != recoveries {
		s.sim.violate("I26: the audit log has %+v, want %d recoveries", log.Audit, recoveries)
	}
}

// pick returns the ordinals of n random pods, and the other pods.
func (s *statefulSet) pick(n int) (picked []int, others []*pod) {
	order := s.sim.rng.Perm(len(s.pods))
	for _, i := range order[n:] {
		others = append(others, s.pods[i])
	}
	return order[:n], others
}

// enoughToLoseQuorum returns a random number of pods without which there is no quorum, but at least
// one survivor.
func (s *statefulSet) enoughToLoseQuorum() int {
	least := (s.replicas + 1) / 2
	return least + s.sim.rng.IntN(s.replicas-least)
}

// awaitRecovery expects a recovery no earlier than lifecycle.GiveUpDelay after the quorum was lost.
func (s *statefulSet) awaitRecovery(lostAt time.Time) {
	s.awaitWhole("I26", max(0, time.Until(lostAt.Add(lifecycle.GiveUpDelay)))+rejoinTime)
	// A node dates the loss from its last contact with a leader.
	if after := s.recoveredAt.Sub(lostAt); after < lifecycle.GiveUpDelay-2*time.Second {
		s.sim.violate("I26: the cluster was recovered %v after it lost its quorum", after)
	}
}

// loseMajority replaces most pods at random times. A survivor may crash meanwhile.
func (s *statefulSet) loseMajority() uint64 {
	lost, survivors := s.pick(s.enoughToLoseQuorum())
	lostAt := time.Now()
	for _, i := range lost {
		graceful := s.sim.rng.IntN(3) == 0 && s.replicas > 2 // one of two would give up its vote
		s.delete(s.pods[i], graceful)
	}
	due := time.Now()
	for _, i := range lost {
		s.sim.advance(s.sim.randomDuration(80 * time.Second / time.Duration(len(lost))))
		if !s.recoveredAt.IsZero() {
			s.sim.violate("I26: the cluster was recovered before am-%d had a successor", i)
		}
		s.create(i)
	}
	if s.sim.rng.IntN(3) == 0 {
		p := oneOf(s.sim, survivors)
		s.sim.logf("%s crashes", p.name)
		p.kill()
		s.start(p)
		due = time.Now()
	}
	s.sim.advance(min(time.Until(due.Add(lifecycle.GiveUpDelay)), due.Sub(lostAt)))
	s.awaitRecovery(lostAt)
	return 1
}

// partition cuts off each pod of a group from all other pods. Their names may stop resolving, a
// process may restart, and one pod may be replaced. None of this may start a recovery.
func (s *statefulSet) partition() uint64 {
	cut, _ := s.pick(1 + s.sim.rng.IntN(s.replicas-1))
	successor := s.nextIPs(1)
	for _, i := range cut {
		p := s.pods[i]
		s.sim.logf("%s is cut off", p.name)
		s.sim.net.Split([]string{p.host.ip}, ipsOf(s.pods))
		if i != cut[0] {
			s.sim.net.Split([]string{p.host.ip}, successor)
		}
		if s.sim.rng.IntN(2) == 0 {
			s.sim.net.Name(p.name + ".svc")
		}
	}
	if p := oneOf(s.sim, s.pods); s.sim.rng.IntN(2) == 0 {
		s.sim.logf("%s crashes", p.name)
		p.kill()
		s.start(p)
	}
	if s.sim.rng.IntN(2) == 0 {
		s.delete(s.pods[cut[0]], false)
		s.create(cut[0])
	}
	s.sim.advance(lifecycle.GiveUpDelay + 20*time.Second)
	s.sim.logf("heal")
	s.sim.net.Heal()
	for _, p := range s.pods {
		s.sim.net.Name(p.name+".svc", p.host.ip)
	}
	s.awaitWhole("I26", replaceTime)
	return 0
}

// forceDelete replaces pods that keep running behind a partition, with a quorum if they are a
// majority. When the partition heals, they must stay out of the cluster.
func (s *statefulSet) forceDelete() (recoveries uint64) {
	count := s.enoughToLoseQuorum()
	if s.sim.rng.IntN(4) == 0 {
		count = 1
	}
	deleted, survivors := s.pick(count)
	var old []*pod
	for _, i := range deleted {
		old = append(old, s.pods[i])
	}
	s.sim.logf("%v are cut off and deleted by force", ipsOf(old))
	s.sim.net.Split(ipsOf(old), append(ipsOf(survivors), s.nextIPs(count)...))
	lostAt := time.Now()
	for _, i := range deleted {
		s.create(i)
		s.sim.advance(s.sim.randomDuration(5 * time.Second))
	}
	if count == 1 {
		s.awaitWhole("I26", replaceTime)
	} else {
		old[0].silence("lost")
		s.awaitRecovery(lostAt)
		recoveries = 1
	}
	s.sim.logf("heal")
	s.sim.net.Heal()
	if s.sim.rng.IntN(2) == 0 {
		// Without their successors in sight, the old pods must still not take their places.
		s.sim.net.Split(ipsOf(old), ipsOf(slices.DeleteFunc(slices.Clone(s.pods), func(p *pod) bool { return slices.Contains(survivors, p) })))
	}
	s.sim.advance(lifecycle.GiveUpDelay + 10*time.Second)
	for _, p := range old {
		st := p.status()
		if count == 1 && st.Node.State != model.StateRemoved || count > 1 && st.Cluster.ID == s.pods[0].status().Cluster.ID {
			s.sim.violate("I26: the deleted pod %s is %s in cluster %s", p.name, st.Node.State, st.Cluster.ID)
		}
	}
	s.awaitWhole("I26", 0)
	return recoveries
}

// scaleDown removes so many pods that the update of the remaining ones loses the quorum. Pod 0
// keeps the old peer list, unless the pods have volumes.
func (s *statefulSet) scaleDown() uint64 {
	volumes := s.replicas == 5 && s.sim.rng.IntN(2) == 0
	lostAt := time.Now()
	s.replicas = (s.replicas + 1) / 2
	if volumes {
		s.replicas = 2
	}
	for _, p := range s.pods[s.replicas:] {
		s.delete(p, s.sim.rng.IntN(2) == 0)
	}
	s.pods = s.pods[:s.replicas]
	if last := s.replicas - 1; volumes {
		for _, p := range s.pods {
			s.stop(p)
			p.peers = s.replicas
			s.start(p)
		}
	} else {
		s.delete(s.pods[last], true)
		s.create(last)
	}
	s.sim.advance(time.Since(lostAt))
	s.awaitRecovery(lostAt)
	return 1
}

// rollWithoutReadiness replaces each pod a moment after the previous one has started.
func (s *statefulSet) rollWithoutReadiness() uint64 {
	began := time.Now()
	for i := s.replicas - 1; i >= 0; i-- {
		s.delete(s.pods[i], true)
		s.sim.advance(s.sim.randomDuration(2 * time.Second))
		s.create(i)
		s.sim.advance(time.Second + s.sim.randomDuration(5*time.Second))
	}
	s.awaitWhole("I26", time.Until(began.Add(time.Minute)))
	return 0
}
