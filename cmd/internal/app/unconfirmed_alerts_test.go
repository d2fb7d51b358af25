package app_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Two nodes return while the node that has the latest alerts is down.
func TestAlertsFromDiskAreMarked(t *testing.T) {
	for name, confirm := range map[string]func(*scenario, time.Time){
		"the source reposts": func(s *scenario, began time.Time) { s.postTo(s.nodes[0], "Ended", began, time.Now()) },
		"nothing happens":    func(*scenario, time.Time) { time.Sleep(5 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, began := newScenario(newTestCluster(t, 3)), time.Now()
				expectMark := func(when string, want bool) {
					t.Helper()
					for _, n := range s.nodes[:2] {
						if strings.Contains(n.do(http.MethodGet, "/wall", "").Body.String(), "This list may be out of date") != want {
							t.Errorf("%s: the wall of %s is marked: %t, want %t", when, n.ip, !want, want)
						}
					}
				}
				s.postTo(s.nodes[2], "Ended", began, began.Add(time.Hour))
				time.Sleep(10 * time.Second)
				expectMark("in a new cluster", false)
				s.closeTogether(s.nodes[:2])
				s.postTo(s.nodes[2], "Ended", began, time.Now())
				s.closeNode(s.nodes[2])
				s.start(s.nodes[0])
				s.start(s.nodes[1])
				time.Sleep(time.Minute)
				expectMark("with a quorum", true)
				confirm(s, began)
				time.Sleep(10 * time.Second)
				expectMark("afterwards", false)
				s.closeNode(s.nodes[1])
				s.start(s.nodes[1])
				time.Sleep(10 * time.Second)
				expectMark("after the restart of one node", false)
			})
		})
	}
}

// Alerts may have ended or begun while all nodes were down, so the nodes cannot confirm each other.
func TestAlertsAreMarkedAfterAllNodesRestart(t *testing.T) {
	for _, saved := range []string{"", "Saved"} {
		synctest.Test(t, func(t *testing.T) {
			s := newScenario(newTestCluster(t, 3))
			expectMark := func(when string, want bool) {
				t.Helper()
				time.Sleep(20 * time.Second)
				for _, n := range s.nodes {
					if strings.Contains(n.do(http.MethodGet, "/wall", "").Body.String(), "This list may be out of date") != want {
						t.Errorf("%q, %s: the wall of %s is marked: %t, want %t", saved, when, n.ip, !want, want)
					}
				}
			}
			expectMark("in a new cluster", false)
			if saved != "" {
				s.fire(saved)
			}
			s.closeTogether(s.nodes)
			time.Sleep(time.Minute)
			for _, n := range s.nodes {
				s.start(n)
			}
			expectMark("after the restart", true)
			s.resolve("Saved")
			s.fire("New")
			expectMark("after a post", false)
		})
	}
}
