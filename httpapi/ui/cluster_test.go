package ui_test

import (
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

func TestHealth(t *testing.T) {
	down := func(names ...string) func(*model.Status) {
		return func(s *model.Status) {
			for i := range s.Peers {
				for _, name := range names {
					s.Peers[i].Alive = s.Peers[i].Alive && s.Peers[i].Name != name
				}
			}
			s.Cluster.Quorum.Held = len(names) < 2
		}
	}
	for _, c := range []struct {
		live, notice string
		change       func(*model.Status)
	}{
		{"3 of 3 nodes up", "", func(*model.Status) {}},
		{"2 of 3 nodes up", "Down: c. Notifications are sent as usual.", down("c")},
		{"1 of 3 nodes up", "Only 1 of 3 nodes is up. Down: b and c. Notifications wait a few seconds", down("b", "c")},
		{"1 of 3 nodes up", "Notifications are still sent, but may be delayed or duplicated.", func(s *model.Status) {
			down("b", "c")(s)
			s.Node.DegradedSince = model.At(now.Add(-time.Second))
		}},
		{"3 of 3 nodes up", "Notifications may be delayed.", func(s *model.Status) { s.Cluster.Quorum.Held = false }},
		{"2 of 3 nodes up", "The nodes are electing a leader. Down: c.", func(s *model.Status) {
			down("c")(s)
			s.Cluster.Quorum.Held = false
		}},
		{"2 of 3 nodes up", "Down: c.", func(s *model.Status) { s.Peers[2].StorageFailed = true }},
		{"2 of 3 nodes up", "Down: c.", func(s *model.Status) { s.Peers[2].LastSeen = model.At(now.Add(-7 * time.Second)) }},
		{"3 of 3 nodes up", "The disk of this node failed. full", func(s *model.Status) { s.Node.Storage = "full" }},
		{"3 of 3 nodes up", "This node may notify separately from the others. It is waiting for its move", func(s *model.Status) { s.Node.Blocked = "its move" }},
		{"1 of 3 nodes up", "It is waiting for its move", func(s *model.Status) {
			down("b", "c")(s)
			s.Node.Blocked = "its move"
		}},
		{"3 of 3 nodes up", "The state of c differs. Stop c.", func(s *model.Status) {
			s.Cluster.Divergence = &model.Divergence{Problem: "the state of c differs", Repair: "stop c"}
		}},
		{"3 of 3 nodes up", "<team>", func(s *model.Status) { s.Node.Warnings = []string{"nothing gets through to <team>"} }},
		{"Single node", "", func(s *model.Status) { s.Peers = s.Peers[:1] }},
	} {
		n := newNode()
		c.change(&n.status)
		p := n.page(t, "/")
		p.expectText("#live", c.live)
		if c.notice != "" {
			p.expectText("#banner", c.notice)
		} else if len(p.all("notice")) > 0 {
			t.Errorf("%s: got a notice, want none", c.live)
		}
	}
}

func TestClusterWithBrokenNode(t *testing.T) {
	n := newNode()
	n.page(t, "/cluster").expectText("head", "Any one may fail without effect.")
	n.status.Node.CannotNotify = []model.NodeID{n.status.Peers[1].ID}
	p := n.page(t, "/cluster")
	p.expectText("head", "3 of 3 nodes are up", "If another node fails, notifications may be delayed or lost.")
	p.expectText("nodes", "b Up, but cannot notify", "c Up Role")
	n.status.Peers[2].Alive = false
	if got := text(n.page(t, "/cluster").all("#banner")[0]); !strings.Contains(got, "Down: c.") || strings.Contains(got, "as usual") {
		t.Errorf("with one node down and one broken, the banner says %q", got)
	}
}

func TestAsUsualNeedsASoundCluster(t *testing.T) {
	for name, change := range map[string]func(*model.Status){
		"the leader is about to step down": func(s *model.Status) { s.Peers[1].Unanswering = true },
		"a receiver fails":                 func(s *model.Status) { s.Node.Failing = []model.FailingIntegration{{Receiver: "team"}} },
		"a warning":                        func(s *model.Status) { s.Node.Warnings = []string{"alerts are rejected"} },
		"alerts only from the disk":        func(s *model.Status) { s.Node.AlertsUnconfirmed = true },
		"states differ": func(s *model.Status) {
			s.Cluster.Divergence = &model.Divergence{Problem: "b differs", Repair: "stop b"}
		},
	} {
		n := newNode()
		n.status.Peers[2].Alive = false
		change(&n.status)
		if got := text(n.page(t, "/cluster").all("#banner")[0]); !strings.Contains(got, "Down: ") || strings.Contains(got, "as usual") {
			t.Errorf("%s: banner = %q, want the missing node and no promise", name, got)
		}
	}
}

func TestClusterViewOfANonMember(t *testing.T) {
	for state, want := range map[model.NodeState]string{model.StateRemoved: "This node was removed", model.StateWaiting: "not a member yet"} {
		n := newNode()
		n.status.Node.State, n.status.Node.Waiting, n.status.Cluster.Quorum.Held = state, "a reason", false
		n.status.Peers[0].Role, n.status.Peers[0].Voter = model.RoleOutside, false
		if state == model.StateWaiting {
			n.status.Peers = n.status.Peers[:1]
		}
		p := n.page(t, "/cluster")
		p.expectText("head", want)
		p.expectText("nodes", "Role not a member")
		for _, wrong := range []string{"nodes are up", "nodes up", "quorum", "follower", "Single node"} {
			if got := text(p.all("<body>")[0]); strings.Contains(got, wrong) {
				t.Errorf("%s: the view has %q: %s", state, wrong, got)
			}
		}
	}
}

func TestClusterWithANodeBehind(t *testing.T) {
	n := newNode()
	n.status.Peers[1].Behind = true
	p := n.page(t, "/cluster")
	p.expectText("head", "3 of 3 nodes are up", "If one more fails")
	p.expectText("nodes", "b Up, but behind", "c Up Role")
}

func TestBannerAndClusterViewCountAlike(t *testing.T) {
	n := newNode()
	n.status.Peers = append(n.status.Peers, model.Peer{ID: "id-d", Name: "d", Role: model.RoleLearner})
	n.status.Peers[1].Unanswering = true
	p := n.page(t, "/cluster")
	p.expectText("#live", "2 of 3 voters up")
	p.expectText("#banner", "2 of 3 voters are up. Down: b and d.")
	p.expectText("head", "2 of 3 voters are up", "If one more fails")
	p.expectText("nodes", "b Not responding", "d Down")
}

func TestCluster(t *testing.T) {
	n := newNode()
	peers := n.status.Peers
	peers[0].Self, peers[1].Role = true, model.RoleLeader
	peers[2].Alive, peers[2].LastSeen = false, model.At(now.Add(-3*time.Minute))
	p := n.page(t, "/cluster")
	p.expectText("head", "2 of 3 nodes are up", "If one more fails")
	p.expectText("nodes", "a this node Up Role follower", "b Up Role leader", "c Down for 3 min Role member")
	p.expectText("pair", "What to do Start c: sudo systemctl start tocsin", "none waiting")
	n.status.Peers = peers[:1]
	n.page(t, "/cluster").expectText("head", "Single node If it fails, no one is notified. Add two nodes.")
}

func TestLostQuorumHasOneStatement(t *testing.T) {
	n := newNode()
	n.status.Peers[1].Alive, n.status.Peers[2].Alive, n.status.Cluster.Quorum.Held = false, false, false
	n.status.Peers[0].Degraded = true
	n.status.Node.DegradedSince, n.status.Node.Paused = model.At(now), "This node sends no notifications until 02:04."
	p := n.page(t, "/cluster")
	p.expectText("head", "1 of 3 nodes is up")
	p.expectText("<main>", "This node sends no notifications", "The cluster has no quorum.", "Up, without a quorum Role member")
	if strings.Contains(p.body, "still sent") || strings.Contains(p.body, `data-state="live"`) {
		t.Errorf("the view looks healthy: %s", text(p.all("<main>")[0]))
	}
}

// The browser converts each <time> element to local time.
func TestBannersMarkTheirTimes(t *testing.T) {
	for _, c := range []struct {
		layout string
		after  time.Duration
	}{{"15:04:05 UTC", 11 * time.Hour}, {"15:04:05 UTC", -11 * time.Hour}, {"2006-01-02 15:04 UTC", 40 * time.Hour}} {
		n, at := newNode(), now.Add(c.after).UTC().Truncate(time.Minute)
		n.status.Node.Paused = "This node sends no notifications until " + at.Format(c.layout) + ": it is waiting for a quorum."
		n.status.Node.Times = map[string]model.Time{at.Format(c.layout): model.At(at)}
		n.status.Node.NoCluster = "It notifies from " + at.Format(c.layout) + " on."
		if p, want := n.page(t, "/"), `<time class="at" datetime="`+at.Format(time.RFC3339); strings.Count(p.body, want) != 2 {
			t.Errorf("the banners %q lack two of %s", text(p.all("#banner")[0]), want)
		}
	}
}

func TestBannersKeepTextThatLooksLikeATime(t *testing.T) {
	n := newNode()
	n.status.Node.Warnings = []string{"no pings are sent to standup 09:00 UTC, so it will raise an alarm"}
	if body := n.page(t, "/").body; !strings.Contains(body, "standup 09:00 UTC, so") {
		t.Errorf("the banner has changed the name of the receiver: %s", body)
	}
}
