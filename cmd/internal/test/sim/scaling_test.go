package sim_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// An empty pod stays unready while the only pod with the state stalls. Otherwise the rolling update
// would go on, and delete that pod.
func TestEmptyPodWaitsForAStalledSurvivor(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runMultiSite(t, 1, func(sim *multiSite) {
		s := newStatefulSet(sim, 2)
		silence := s.pods[0].silence("none")
		sim.advance(time.Second)
		s.delete(s.pods[1], false)
		empty := s.create(1)
		sim.advance(35 * time.Second)
		sim.net.Freeze(s.pods[0].host.ip)
		for range 12 {
			sim.advance(time.Second)
			if empty.isReady() {
				sim.violate("the empty pod is ready, although only the stalled pod has the state")
			}
		}
		sim.net.Thaw(s.pods[0].host.ip)
		s.awaitWhole("I26", 2*time.Minute)
		s.wantSilence(silence)
	})
}

// The first pod gets a cluster port last, and returns with a cluster of its own. Both clusters notify until
// it has moved, so it must not wait for the other pods' next periodic lookup.
func TestScaleFromOneToThreeWithVolumes(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runMultiSite(t, 1, func(sim *multiSite) {
		s := (&statefulSet{replicas: 1, volumes: map[int]*pod{}}).deploy(sim)
		silence := s.pods[0].silence("none")
		s.replicas, s.pods = 3, append(s.pods, nil, nil)
		for _, p := range []*pod{s.create(1), s.create(2)} {
			s.awaitReady(p, time.Minute)
		}
		sim.advance(time.Minute) // lookups are more frequent after a start
		s.delete(s.pods[0], true)
		s.create(0)
		s.awaitWhole("I25", 2*time.Second)
		s.wantSilence(silence)
	})
}

// New pods join before the old ones list them, because the old ones restart only once the new ones
// are ready.
func TestScaleFromThreeToFive(t *testing.T) {
	runMultiSite(t, 1, func(sim *multiSite) {
		s := newStatefulSet(sim, 3)
		silence := s.pods[0].silence("none")
		s.replicas, s.pods = 5, append(s.pods, nil, nil)
		s.create(3)
		s.create(4)
		s.awaitWhole("I20", 30*time.Second)
		s.wantSilence(silence)
	})
}

// Pods that were scaled away stop being voters, and return with their old volumes later.
func TestScaleFromFiveToThreeAndBack(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runMultiSite(t, 1, func(sim *multiSite) {
		s := newStatefulSet(sim, 5)
		silence := s.pods[0].silence("none")
		all := s.pods
		s.replicas, s.pods = 3, all[:3]
		for _, p := range all[3:] {
			s.delete(p, true)
		}
		for _, p := range s.pods {
			s.stop(p)
			p.peers = s.replicas
			s.start(p)
		}
		s.awaitWhole("I26", 2*time.Minute)

		s.replicas, s.pods = 5, all
		for _, p := range all[3:] {
			sim.net.Thaw(p.host.ip)
			sim.net.Name(p.name+".svc", p.host.ip)
			s.start(p)
		}
		s.awaitWhole("I20", time.Minute)
		s.wantSilence(silence)
	})
}

// The three pods that were scaled away return with their volumes, and have a quorum in the old cluster.
// Unless they move into the recovered cluster by themselves, the cluster stays split (I25).
func TestScaleFromFiveToTwoAndBack(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runMultiSite(t, 1, func(sim *multiSite) {
		s := newStatefulSet(sim, 5)
		all := s.pods
		s.replicas, s.pods = 2, all[:2]
		for _, p := range all[2:] {
			s.delete(p, true)
		}
		for _, p := range s.pods {
			s.stop(p)
			p.peers = s.replicas
			s.start(p)
		}
		s.awaitWhole("I26", 3*time.Minute)
		silence := s.pods[0].silence("none")

		s.replicas, s.pods = 5, all
		for _, p := range all[2:] {
			sim.net.Thaw(p.host.ip)
			sim.net.Name(p.name+".svc", p.host.ip)
			s.start(p)
		}
		s.awaitWhole("I25", 3*time.Minute)
		s.wantSilence(silence)
	})
}

func (p *pod) isReady() bool {
	w := httptest.NewRecorder()
	p.node.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/-/ready", nil))
	return w.Code == http.StatusOK
}

func (s *statefulSet) wantSilence(id string) {
	for _, p := range s.pods {
		if _, ok := p.node.Machine().View().Silence(id); !ok {
			s.sim.violate("I26: %s has lost the silence", p.name)
		}
	}
}
