package sim_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

// Two pods without volumes survive a rolling update, whichever goes first.
func TestRollingUpdateOfTwoPods(t *testing.T) {
	for name, update := range map[string]func(s *statefulSet, first, second int){
		"with a readiness probe": (*statefulSet).replaceInOrder,
		"the second stops before the first is replaced": func(s *statefulSet, first, second int) {
			s.delete(s.pods[first], true)
			var wg sync.WaitGroup
			s.beginShutdown(&wg, s.pods[second])
			time.Sleep(5 * time.Second)
			s.create(first)
			wg.Wait()
			s.delete(s.pods[second], true)
			s.create(second)
		},
	} {
		for _, leaderFirst := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s,leader first=%v", name, leaderFirst), func(t *testing.T) {
				runMultiSite(t, 1, func(sim *multiSite) {
					s := newStatefulSet(sim, 2)
					wantUndisturbed := s.fireTwoAlerts()
					order := s.order(leaderFirst)
					update(s, order[0], order[1])
					s.awaitWhole("I20", 10*time.Second)
					wantUndisturbed()
				})
			})
		}
	}
}

// Two pods with volumes restart without being admitted again, even if both are down at once.
func TestRestartOfTwoPodsWithVolumes(t *testing.T) {
	for name, restart := range map[string]func(s *statefulSet, first, second int){
		"one after the other": (*statefulSet).replaceInOrder,
		"the first to stop returns first": func(s *statefulSet, first, second int) {
			s.delete(s.pods[first], true)
			s.delete(s.pods[second], true)
			s.createInOrder(first, second)
		},
		"the last to stop returns first": func(s *statefulSet, first, second int) {
			s.delete(s.pods[first], true)
			s.delete(s.pods[second], true)
			s.createInOrder(second, first)
		},
		"both stop together": func(s *statefulSet, first, second int) {
			var wg sync.WaitGroup
			for _, p := range s.pods {
				s.beginShutdown(&wg, p)
			}
			wg.Wait()
			s.delete(s.pods[first], true)
			s.delete(s.pods[second], true)
			s.createInOrder(first, second)
		},
	} {
		for _, leaderFirst := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s,leader first=%v", name, leaderFirst), func(t *testing.T) {
				runMultiSite(t, 1, func(sim *multiSite) {
					s := (&statefulSet{replicas: 2, volumes: map[int]*pod{}}).deploy(sim)
					_, err := s.pods[0].node.Cluster().Enrollment.Require(context.Background(), model.Actor{Name: "ann"}, model.RequireToken)
					sim.must(err)
					wantUndisturbed := s.fireTwoAlerts()
					order := s.order(leaderFirst)
					restart(s, order[0], order[1])
					s.awaitWhole("I20", 10*time.Second)
					wantUndisturbed()
				})
			})
		}
	}
}

// A Deployment's rolling update keeps the quorum, and leaves no dead members behind.
func TestRollingUpdateWithNewNames(t *testing.T) {
	for _, test := range []struct{ replicas, surge int }{{1, 1}, {2, 0}, {2, 1}, {3, 0}, {3, 1}, {3, 3}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			runMultiSite(t, 1, func(sim *multiSite) {
				s := (&statefulSet{replicas: test.replicas, newNames: true}).deploy(sim)
				wantUndisturbed := s.fireTwoAlerts()
				var retiring []*pod
				for i, old := range slices.Clone(s.pods) {
					if test.surge == 0 {
						s.delete(old, true)
					} else {
						retiring = append(retiring, old)
					}
					s.awaitReady(s.create(i), 10*time.Second)
					if len(retiring) < test.surge {
						continue
					}
					for _, p := range retiring {
						s.delete(p, true)
					}
					retiring = nil
				}
				s.awaitWhole("I20", replaceTime)
				wantUndisturbed()
			})
		})
	}
}

// A pod is replaced even if no other pod remembers that the DNS name has listed it.
func TestReplacementAfterTheSurvivorsRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runMultiSite(t, 1, func(sim *multiSite) {
		s := (&statefulSet{replicas: 3, newNames: true}).deploy(sim)
		s.delete(s.pods[2], false)
		for _, p := range s.pods[:2] {
			p.kill()
			s.start(p)
		}
		s.create(2)
		s.awaitWhole("I20", replaceTime)
	})
}

// fireTwoAlerts fires a silenced alert and another one. The function that it returns checks that only
// the latter was notified, and only once, and that the cluster was never recovered.
func (s *statefulSet) fireTwoAlerts() (wantUndisturbed func()) {
	silence := s.pods[0].silence("silenced")
	s.sim.rules = []*alertRule{{name: "silenced", region: "a"}, {name: "known", region: "b"}}
	for _, r := range s.sim.rules {
		s.sim.toggle(r)
	}
	s.sim.advance(groupWait + groupInterval)
	return func() {
		s.sim.advance(repostInterval + 2*groupInterval)
		s.wantSilence(silence)
		if got := s.sim.sink.Accepted(); len(got) != 1 || got[0].Message.GroupLabels["region"] != "b" {
			s.sim.violate("I2, I7: %d notifications, want one of the alert that is not silenced", len(got))
		}
		if forks := backup.ForksOf(s.pods[0].node.Machine().View()); len(forks) > 0 {
			s.sim.violate("I26: the cluster was recovered: %+v", forks)
		}
	}
}

// order returns the ordinals of two pods, with the leader's first or last.
func (s *statefulSet) order(leaderFirst bool) []int {
	if s.pods[0].node.Cluster().Raft.IsLeader() == leaderFirst {
		return []int{0, 1}
	}
	return []int{1, 0}
}

// beginShutdown closes a pod's node in the background.
func (s *statefulSet) beginShutdown(wg *sync.WaitGroup, p *pod) {
	wg.Go(func() {
		if err := p.node.Close(context.Background()); err != nil {
			s.sim.t.Error(err)
		}
	})
}

// replaceInOrder replaces the second pod as soon as the replacement of the first is ready.
func (s *statefulSet) replaceInOrder(first, second int) {
	for _, i := range []int{first, second} {
		s.delete(s.pods[i], true)
		s.awaitReady(s.create(i), 10*time.Second)
	}
}

// createInOrder creates the second pod once the first is ready, as the policy OrderedReady does. The
// first must not keep it waiting for the whole grace period.
func (s *statefulSet) createInOrder(first, second int) {
	p := s.create(first)
	s.awaitReady(p, 10*time.Second)
	if !p.node.DegradedSince().IsZero() {
		s.sim.violate("%s was not ready before it began to send without a quorum", p.name)
	}
	s.awaitReady(s.create(second), 10*time.Second)
}

// awaitReady returns within a moment of the pod becoming ready.
func (s *statefulSet) awaitReady(p *pod, limit time.Duration) {
	s.sim.t.Helper()
	for began := time.Now(); !p.isReady(); s.sim.advance(20 * time.Millisecond) {
		if time.Since(began) > limit {
			s.sim.violate("I20: %s is not ready after %v", p.name, limit)
		}
	}
}
