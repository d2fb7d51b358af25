package app_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm"
)

// silenceBy returns a silence in JSON whose author identifies it.
func silenceBy(author string) string {
	return strings.Replace(silenceJSON(), `"createdBy":"t"`, `"createdBy":"`+author+`"`, 1)
}

// wantSilencesBy checks which of the authors have a silence on each node.
func (tc *testCluster) wantSilencesBy(authors map[string]bool) {
	tc.t.Helper()
	for _, n := range tc.nodes {
		all := n.do(http.MethodGet, "/api/v2/silences", "").Body.String()
		for author, want := range authors {
			if got := strings.Contains(all, `"`+author+`"`); got != want {
				tc.t.Errorf("%s has a silence by %s: %v, want %v", n.ip, author, got, want)
			}
		}
	}
}

func TestRevokedTokenCannotSilenceOnANodeThatIsBehind(t *testing.T) {
	for stall, want := range map[time.Duration]int{time.Second / 2: 401, 2 * time.Second: 401, time.Minute: 503} {
		synctest.Test(t, func(t *testing.T) {
			s := newScenario(newTestCluster(t, 3))
			leader, followers := s.leader()
			behind := followers[0]
			leaked := s.issueToken(behind, "leaked", "operator", 0)
			s.issueToken(behind, "other", "operator", 0)
			resume := stallState(s, behind)
			leader.mustDo(t, http.MethodDelete, "/api/tocsin/v1/tokens/leaked", "")
			time.AfterFunc(stall, resume)
			if got := behind.remoteStatus(http.MethodPost, "/api/v2/silences", silenceBy("thief"), leaked); got != want {
				t.Errorf("stalled for %v: status %d, want %d", stall, got, want)
			}
			time.Sleep(stall + 10*time.Second)
			s.wantSilencesBy(map[string]bool{"thief": false})
		})
	}
}

func TestChangesWithoutQuorumAreCheckedAgainstTheCurrentPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		leader, followers := s.leader()
		isolated := followers[0]
		tokens := map[string]string{
			"stranger": "", "thief": s.issueToken(isolated, "thief", "operator", 0), "ann": s.issueToken(isolated, "ann", "operator", time.Minute),
		}
		s.partition(isolated, s.nodes)
		leader.mustDo(t, http.MethodDelete, "/api/tocsin/v1/tokens/thief", "")
		leader.setAnonymousRole(t, "viewer")
		time.Sleep(30 * time.Second)
		for author, token := range tokens {
			if got := isolated.remoteStatus(http.MethodPost, "/api/v2/silences", silenceBy(author), token); got != http.StatusOK {
				t.Fatalf("creating a silence as %s on the isolated node = %d, want 200", author, got)
			}
		}
		time.Sleep(time.Minute) // ann's token expires, but it was valid when she used it
		s.net.Heal()
		time.Sleep(time.Minute)
		s.wantSilencesBy(map[string]bool{"stranger": false, "thief": false, "ann": true})
	})
}

// A new node must not apply the default access policy to the cluster's data. Nor may it add changes
// to the cluster that only the default policy allowed while the node was waiting to join.
func TestNewNodeAndTheAccessPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestClusterWith(t, 3, func(n *testNode) {
			n.opts.Settings.Cluster.Peers = append(n.opts.Settings.Cluster.Peers, "10.0.0.4:9094")
		})
		first := tc.nodes[0]
		for range 150 { // so that the policy is not in the first batch that the new node applies
			tc.silenceFor(first, "Private", time.Hour)
		}
		first.setAnonymousRole(t, "none")
		late := tc.newNode(3, 3, first.opts.Settings.ConfigFile)
		late.opts.Settings.Raft.BootstrapExpect = 0
		tc.nodes = append(tc.nodes, late)
		tc.partition(late, tc.nodes)
		tc.start(late)
		time.Sleep(30 * time.Second)
		if got := late.remoteStatus(http.MethodPost, "/api/v2/silences", silenceBy("stranger"), ""); got != http.StatusOK {
			t.Fatalf("anonymous silence on a node without a cluster = %d, want 200", got)
		}
		tc.silenceFor(late, "Local", time.Hour)

		resumed := make(chan struct{})
		stop := late.Machine().Observe(func(fsm.Change) { <-resumed })
		tc.net.Heal()
		waitFor(t, time.Minute, "the node is a member", late.Cluster().Raft.IsMember)
		if got := late.remoteStatus(http.MethodGet, "/api/v2/silences", "", ""); got != http.StatusServiceUnavailable {
			t.Errorf("a read during the replay: status %d, want 503", got)
		}
		close(resumed)
		stop()
		time.Sleep(time.Minute)
		if got := late.remoteStatus(http.MethodGet, "/api/v2/silences", "", ""); got != http.StatusForbidden {
			t.Errorf("a read after the replay: status %d, want 403", got)
		}
		tc.wantSilencesBy(map[string]bool{"stranger": false, "Local": true})
	})
}
