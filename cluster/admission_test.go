package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/enroll"
	"tocsin/fsm/model"
)

// secretSet returns a set with each of the values in a place of its own.
func secretSet(values ...string) enroll.SecretSet {
	set := make(enroll.SecretSet)
	for i, v := range values {
		set[fmt.Sprint("receiver", i)] = v
	}
	return set
}

// withSecrets configures a node whose main file has the given secrets.
func withSecrets(values ...string) option {
	if len(values) == 0 {
		return withConfiguration(enroll.Secrets{})
	}
	set := secretSet(values...)
	return withConfiguration(enroll.Secrets{Own: set, Accepted: []enroll.SecretSet{set}, Needed: true})
}

func withConfiguration(s enroll.Secrets) option {
	return func(o *cluster.Options) { o.Security.Secrets = func() (enroll.Secrets, bool) { return s, true } }
}

// withTeamSecrets configures a node that has secrets only in a team's file.
var withTeamSecrets = withConfiguration(enroll.Secrets{Needed: true})

func onKubernetes(o *cluster.Options) { o.Kubernetes = true }

// assertExcluded checks that n received nothing from the cluster: no key, no state and no
// vote.
func (h *harness) assertExcluded(n *node, members ...*node) {
	h.Helper()
	if s := n.Status(); s.Node.State != model.StateWaiting || s.Cluster.ID != "" || n.Enrollment.KeyCluster() != "" || n.machine.View().Index() != 0 {
		h.Errorf("node %d is %s in cluster %q at index %d (waiting for %q); want it waiting, without a cluster, a key or a state (key of cluster: %q)", n.num, s.Node.State, s.Cluster.ID, n.machine.View().Index(), s.Node.Waiting, n.Enrollment.KeyCluster())
	}
	for _, m := range members {
		for _, p := range m.Peers.ListPeers() {
			if p.ID == n.ID() {
				h.Errorf("node %d has node %d among its peers (%+v), want it absent", m.num, n.num, p)
			}
		}
	}
}

// refusal is what a refused node and the member report.
type refusal struct{ reason, next string }

// tokenCommands returns the commands with which a node joins through the given machine.
func tokenCommands(member int) string {
	return "run `tocsin raft token create --out join.token` on a member, copy the file to the node, " +
		"and run `tocsin raft join " + ip(member) + ":9094 --join-token-file join.token` there"
}

// unlisted is the refusal of the node on one machine by the member on another.
func unlisted(machine, member int) refusal {
	advice := tokenCommands(member) + "; or, if the members list the node at another address, set its --cluster.advertise-address to that"
	return refusal{"the node's address " + ip(machine) + ":9094 is neither a member's nor listed in --cluster.peer", advice}
}

// The refusals by the member on machine 1.
var (
	wrongSecrets = refusal{
		"the node does not have all the secrets of the cluster's configuration",
		"copy the configuration and its secret files from a member, and reload the node; or " + tokenCommands(1),
	}
	unprovable = refusal{
		"the cluster holds secrets, but none in its main file or tocsin.yml that the member can read, so it requires a join token",
		"create any missing secret file on all nodes; or " + tokenCommands(1),
	}
	tokenRequired = refusal{"the cluster requires a join token", tokenCommands(1)}
)

// assertRefused gives n time to join, and checks that it does not. Both n and the member must report
// the refusal.
func (h *harness) assertRefused(n, member *node, want refusal) {
	h.Helper()
	time.Sleep(10 * time.Second)
	h.assertExcluded(n, member)
	if s := n.Status().Node; !strings.HasSuffix(s.Waiting, want.reason) || s.Next != want.next {
		h.Errorf("node %d waits for %q with the advice %q, want %q", n.num, s.Waiting, s.Next, want)
	}
	wantListed := []model.RefusedNode{{Address: n.Address(), Reason: want.reason, Next: want.next}}
	if got := member.Status().RefusedNodes; !slices.Equal(got, wantListed) {
		h.Errorf("the member reports the refusals %+v, want %+v", got, wantListed)
	}
}

// assertUnproven checks that the member marks exactly the given nodes as having joined without a proof.
func (h *harness) assertUnproven(member *node, want ...*node) {
	h.Helper()
	for _, p := range member.Status().Peers {
		if marked := slices.ContainsFunc(want, func(n *node) bool { return n.ID() == p.ID }); p.Unproven != marked {
			h.Errorf("node %d: %s is unproven: %v, want %v", member.num, p.Name, p.Unproven, marked)
		}
	}
	if got := member.Enrollment.JoinPolicy().Unproven; len(got) != len(want) {
		h.Errorf("node %d: unproven nodes are %v, want %d", member.num, got, len(want))
	}
}

// startListing starts a single-node cluster on machine 1 that lists machines 2 and 3, and so has no
// open period.
func (h *harness) startListing(opts ...option) *node {
	h.Helper()
	n := h.start(1, append(opts, withPeers(1, 2, 3), withExpect(1))...)
	h.waitFor(20*time.Second, "the first node is ready", n.isReady)
	return n
}

func TestListedNodeJoinsWithAllSecrets(t *testing.T) {
	rotating := withConfiguration(enroll.Secrets{
		Own: secretSet("a", "old"), Accepted: []enroll.SecretSet{secretSet("a", "old"), secretSet("a", "new")}, Needed: true,
	})
	for name, c := range map[string]struct {
		cluster, newcomer option
		unproven          bool
	}{
		"the same secrets":              {cluster: withSecrets("a", "b"), newcomer: withSecrets("a", "b")},
		"one secret":                    {cluster: withSecrets("a"), newcomer: withSecrets("a")},
		"further secrets":               {cluster: withSecrets("a", "b"), newcomer: withSecrets("a", "b", "c")},
		"in other places":               {cluster: withSecrets("a", "b"), newcomer: withSecrets("b", "a")},
		"secrets of the active version": {cluster: rotating, newcomer: withSecrets("a", "old")},
		"secrets of the member's files": {cluster: rotating, newcomer: withSecrets("a", "new")},
		"no secrets":                    {cluster: withSecrets(), newcomer: withSecrets(), unproven: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				a := h.startListing(c.cluster)
				b := h.start(3, c.newcomer, withPeers(1, 2, 3))
				defer stopAll(a, b)
				h.awaitOneCluster(10*time.Second, a, b)
				for _, n := range []*node{a, b} {
					if c.unproven {
						h.assertUnproven(n, b)
					} else {
						h.assertUnproven(n)
					}
				}
			})
		})
	}
}

func TestUnprovenMemberIsReportedUntilItLeaves(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.startListing()
		b, c := h.start(2, withPeers(1, 2, 3)), h.start(3, withPeers(1, 2, 3))
		defer stopAll(a, b, c)
		h.awaitOneCluster(10*time.Second, a, b, c)
		if len(linesContaining(h.log(1), "Admitted a node", string(b.ID()), "listed address, without a proof")) != 1 {
			h.Errorf("the member does not log why it has admitted the node:\n%s", h.log(1))
		}
		h.noError(a.remove(c.ID()))
		h.assertUnproven(a, b)
	})
}

// Each refusal names the commands that let the node in, and they work.
func TestRefusedNodeJoinsWithAToken(t *testing.T) {
	for name, c := range map[string]struct {
		cluster, newcomer option
		machine           int // machine 3 is listed, and machine 4 is not
		want              refusal
	}{
		"one wrong secret":          {withSecrets("a", "b", "c"), withSecrets("a", "b", "x"), 3, wrongSecrets},
		"one missing secret":        {withSecrets("a", "b", "c"), withSecrets("a", "b"), 3, wrongSecrets},
		"one secret, many guesses":  {withSecrets("a", "b"), withSecrets("a", "1", "2", "3", "b"), 3, wrongSecrets},
		"no secrets":                {withSecrets("a", "b"), withSecrets(), 3, wrongSecrets},
		"secrets of a team only":    {withTeamSecrets, withTeamSecrets, 3, unprovable},
		"unlisted, with secrets":    {withSecrets("a", "b"), withSecrets("a", "b"), 4, unlisted(4, 1)},
		"unlisted, without secrets": {withSecrets(), withSecrets(), 4, unlisted(4, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				a := h.startListing(c.cluster)
				b := h.start(c.machine, c.newcomer, withPeers(1, 2, 3))
				defer stopAll(a, b)
				h.assertRefused(b, a, c.want)
				_, err := b.joinAt(a.Address(), a.createJoinToken(time.Hour, 1).Text())
				h.noError(err)
				h.awaitOneCluster(10*time.Second, a, b)
				h.assertUnproven(a)
				if refused := a.Status().RefusedNodes; len(refused) > 0 {
					h.Errorf("the member still reports the refusals %+v", refused)
				}
			})
		})
	}
}

// The proof is mutual, so a node with secrets does not join a cluster that lacks them.
func TestNodeDistrustsAClusterWithoutItsSecrets(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.startListing()
		b := h.start(3, withSecrets("a"), withPeers(1, 2, 3))
		defer stopAll(a, b)
		time.Sleep(10 * time.Second)
		h.assertExcluded(b, a)
		if s := b.Status().Node; !strings.Contains(s.Waiting, "is it in the right cluster?") || !strings.Contains(s.Next, tokenCommands(1)) {
			h.Errorf("the node waits for %q with the advice %q, want it to doubt the cluster", s.Waiting, s.Next)
		}
	})
}

// A node cannot borrow a listed address, whether or not another node listens there.
func TestListedAddressIsVerified(t *testing.T) {
	for name, occupied := range map[string]bool{"unused address": false, "another node's address": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				a := h.startListing()
				if occupied {
					defer h.start(3, withPeers(77)).stop()
				}
				b := h.start(4, withPeers(1), func(o *cluster.Options) { o.GossipAdvertise = ip(3) + ":9094" })
				defer stopAll(a, b)
				h.assertRefused(b, a, refusal{
					"the node does not respond at its address " + ip(3) + ":9094",
					"make that address reachable from the members, or start the node with --cluster.advertise-address=IP:PORT",
				})
			})
		})
	}
}

// A member's address is listed even if no --cluster.peer names it, until the member is removed.
func TestAddressOfAMemberIsListed(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startWithoutPeers(withSecrets("a"))
		nodes[2].stop()
		h.wipe(3)
		nodes[2] = h.start(3, withSecrets("a"), withPeers(1))
		h.awaitOneCluster(10*time.Second, nodes...)

		h.noError(nodes[0].remove(nodes[2].ID()))
		nodes[2].stop()
		h.wipe(3)
		nodes[2] = h.start(3, withSecrets("a"), withPeers(1))
		defer stopAll(nodes...)
		h.assertRefused(nodes[2], nodes[0], unlisted(3, 1))
	})
}

// A further pod of the StatefulSet is listed if its name resolves to its address.
func TestFurtherPodIsListed(t *testing.T) {
	for name, c := range map[string]struct {
		kubernetes bool
		resolvesTo int
		joins      bool
	}{
		"on Kubernetes":   {true, 2, true},
		"another address": {true, 7, false},
		"elsewhere":       {false, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				h.net.Name("am-0.service", ip(1))
				h.net.Name("am-1.service", ip(c.resolvesTo))
				pod := func(o *cluster.Options) { o.Kubernetes, o.Peers = c.kubernetes, []string{"am-0.service:9094"} }
				a := h.start(1, pod, withName("am-0"), withExpect(1))
				<-a.Ready()
				b := h.start(2, pod, withName("am-1"))
				defer stopAll(a, b)
				if c.joins {
					h.awaitOneCluster(10*time.Second, a, b)
				} else {
					h.assertRefused(b, a, unlisted(2, 1))
				}
			})
		})
	}
}

// If the policy requires a token, the configuration's secrets admit no node.
func TestTokensOnly(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.startListing(withSecrets("a", "b"))
		_, err := a.Enrollment.Require(h.Context(), operator, model.RequireToken)
		h.noError(err)
		b := h.start(2, withSecrets("a", "b"), withPeers(1, 2, 3))
		defer stopAll(a, b)
		h.assertRefused(b, a, tokenRequired)
		_, err = a.Enrollment.Require(h.Context(), operator, model.RequireConfiguration)
		h.noError(err)
		h.awaitOneCluster(10*time.Second, a, b)
	})
}

// A node at a listed address can test only a few guesses, whether it is the client or the server.
func TestGuessesAreLimited(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.startListing(withSecrets("summer"))
		b := h.start(2, withSecrets("winter"), withPeers(1, 2))
		time.Sleep(3 * time.Minute)
		if n := strings.Count(h.log(1), "Secrets of another node do not match"); n < 5 || n > 10+18 {
			h.Errorf("%d guesses in three minutes, want at most a burst of ten plus one every ten seconds", n)
		}
		h.assertExcluded(b, a)
		c := h.start(3, withSecrets("summer"), withPeers(1, 2, 3))
		h.waitFor(10*time.Second, "a node with the right secret joins meanwhile", c.isReady)
		b.stop()
		// Once its configuration is right, the node joins soon.
		b = h.start(2, withSecrets("summer"), withPeers(1, 2))
		h.waitFor(30*time.Second, "the node joins", b.isReady)
		stopAll(a, b, c)
	})
}

// A member without a quorum may have missed a replacement of the secrets, so it must not admit a
// node that has the old secrets.
func TestNoAdmissionByAMemberThatIsCutOff(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withSecrets("a", "b"), withPeers(4))
		stopAll(nodes[1:]...)
		time.Sleep(10 * time.Second)
		n := h.start(4, withSecrets("a", "b"), withPeers(1))
		defer stopAll(nodes[0], n)
		time.Sleep(20 * time.Second)
		if n.Enrollment.KeyCluster() != "" {
			h.Error("a member without a quorum gave out the cluster key")
		}
		defer h.start(2, nodes[1].options...).stop()
		h.waitFor(20*time.Second, "the node joins once there is a quorum", n.isReady)
	})
}

// Behind service addresses, each node is reached at another address than it advertises. The nodes then
// never compare their secrets, so they must not blame them.
func TestForwardedAddressIsNotBlamedOnSecrets(t *testing.T) {
	inBubble(t, func(h *harness) {
		var nodes []*node
		for i := 1; i <= 3; i++ {
			advertise := func(o *cluster.Options) { o.GossipAdvertise = ip(10+i) + ":9094" }
			nodes = append(nodes, h.start(i, withPeers(1, 2, 3), withSecrets("the same secret on all nodes"), advertise))
		}
		time.Sleep(10 * time.Second)
		for _, n := range nodes {
			if s := n.Status().Node; strings.Contains(s.Waiting, "no proof") || !strings.Contains(s.Next, "--cluster.advertise-address") {
				t.Errorf("node %d waits for %q, and advises %q; want the address as the cause", n.num, s.Waiting, s.Next)
			}
		}
		stopAll(nodes...)
	})
}

// withUnreadSecrets configures a node whose only secrets are in files that it cannot read.
var withUnreadSecrets = withConfiguration(enroll.Secrets{Needed: true, NeverRead: true})

func TestNewNodesWithUnreadSecretsBootstrap(t *testing.T) {
	inBubble(t, func(h *harness) {
		start := func(i int) *node { return h.start(i, withPeers(1, 2, 3), withUnreadSecrets) }
		a, b := start(1), start(2)
		h.awaitOneCluster(time.Minute, a, b)
		stranger := h.start(4, withPeers(1), withUnreadSecrets)
		h.assertRefused(stranger, a, unlisted(4, 1))
		late := start(3)
		h.awaitOneCluster(time.Minute, a, b, late)
		stopAll(stranger, a, b, late)
	})
}

// A member that has lost its secret files does not open a cluster whose other members may have them.
func TestUnreadSecretsDoNotOpenAnExistingCluster(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withSecrets("a"))
		nodes[0].stop()
		member := h.start(1, withPeers(1, 2, 3, 4), withUnreadSecrets)
		h.awaitOneCluster(time.Minute, member, nodes[1], nodes[2])
		applicant := h.start(4, withPeers(1), withUnreadSecrets)
		h.assertRefused(applicant, member, unprovable)
		stopAll(applicant, member, nodes[1], nodes[2])
	})
}
