package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// replacement describes how all three nodes are replaced, each after the previous one is ready.
type replacement struct {
	platform string
	// startsFirst is set if a new node is ready before the old one stops.
	startsFirst, graceful, leaderFirst bool
	// lags holds the lag in seconds of each DNS cache: the leader's, the followers', and the new nodes'.
	lags [6]int
}

const (
	onMachines    = "machines"
	inDeployment  = "deployment"
	inStatefulSet = "statefulset"
)

// A follower admits a new node that the leader's DNS cache does not list yet.
func TestReplacementWithStaleLeader(t *testing.T) {
	for _, platform := range []string{onMachines, inDeployment} {
		t.Run(platform, func(t *testing.T) {
			runMultiSite(t, 1, replacement{platform: platform, lags: [6]int{30}}.play)
		})
	}
}

// Replacements keep the quorum whichever caches lag. The test runs only with -sim.runs or -sim.seed.
func TestReplacementWithStaleCaches(t *testing.T) {
	first, runs := *simFirst, uint64(*simRuns)
	if *simSeed != 0 {
		first, runs = *simSeed, 1
	}
	for _, platform := range []string{onMachines, inDeployment, inStatefulSet} {
		for seed := first; seed < first+runs; seed++ {
			t.Run(fmt.Sprint(platform, "/seed=", seed), func(t *testing.T) {
				runMultiSite(t, seed, func(sim *multiSite) {
					// Eight consecutive seeds cover all combinations.
					r := replacement{platform: platform, graceful: seed&1 != 0, leaderFirst: seed&2 != 0}
					r.startsFirst = seed&4 != 0 && platform != inStatefulSet
					for i := range r.lags {
						r.lags[i] = oneOf(sim, []int{0, 0, 5, 30, 120})
					}
					r.play(sim)
				})
			})
		}
	}
}

func (r replacement) play(sim *multiSite) {
	sim.logf("%+v", r)
	s := (&statefulSet{replicas: 3, newNames: r.platform != inStatefulSet, noAutoRecover: r.platform == onMachines}).deploy(sim)
	silence, cluster := s.pods[0].silence("none"), s.pods[0].status().Cluster.ID
	leader := slices.IndexFunc(s.pods, func(p *pod) bool { return p.node.Cluster().Raft.IsLeader() })
	order := slices.Concat(s.pods[leader:], s.pods[:leader])
	for i, ip := range append(ipsOf(order), s.nextIPs(3)...) {
		sim.net.LagDNS(ip, time.Duration(r.lags[i])*time.Second)
	}
	if !r.leaderFirst {
		slices.Reverse(order)
	}
	limit := time.Duration(slices.Max(r.lags[:]))*time.Second + replaceTime
	for _, old := range order {
		if !r.startsFirst {
			s.delete(old, r.graceful)
		}
		s.awaitReady(s.create(slices.Index(s.pods, old)), limit)
		if r.startsFirst {
			s.delete(old, r.graceful)
		}
	}
	s.awaitWhole("I20", limit)
	s.wantSilence(silence)
	if s.pods[0].status().Cluster.ID != cluster {
		sim.violate("I20: the cluster has lost its quorum, and was recovered")
	}
}
