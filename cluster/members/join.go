package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/gossip"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// A node becomes a member in one of two ways: it founds a cluster alone, or it asks its peers and does
// what package bootstrap decides.

const (
	reconcileInterval = 200 * time.Millisecond
	joinTimeout       = 3 * time.Second
	// maxEnrollDelay bounds the backoff of a node that gets no certificate. Each attempt costs
	// every member a TLS handshake.
	maxEnrollDelay = time.Second
)

// Run makes this node a member, then keeps its address in the Raft configuration right, until ctx
// ends.
func (m *Manager) Run(ctx context.Context) {
	for {
		m.SaveClusterID()
		if cfg, up := m.raft.Configuration(); up {
			m.reconcile(ctx, cfg)
		}
		if !clock.Sleep(ctx, max(reconcileInterval, m.enrollDelay)) {
			return
		}
	}
}

func (m *Manager) reconcile(ctx context.Context, cfg consensus.Configuration) {
	switch member := cfg.Has(m.self); {
	case m.opts.Port.IsReportedRemoved() && !m.raft.HasQuorum(), m.identity.Get().Member && !member:
		m.waiting.set(waitReason{
			"this node was removed from the cluster; it sends notifications only while it hears of no node with a quorum",
			"stop this node; to let it join again, start it with an empty data folder and --cluster.peer",
		}, true)
	case !member:
		m.waiting.set(m.joinOrBootstrap(ctx), false)
	default:
		m.waiting.set(waitReason{}, false)
		if m.abortBootstrap(ctx) {
			return
		}
		m.MarkMember()
		if len(cfg.Servers) > 1 {
			m.identity.Update(func(to *datadir.Identity) { to.HasOthers = true })
		}
		if cfg.IsLastVoter(m.self) {
			m.raft.StandForElection()
		}
		m.repeatJoin(ctx, cfg)
		m.correctAddress(ctx, cfg)
	}
}

// SaveClusterID saves the cluster's ID in the identity as soon as the state has it.
func (m *Manager) SaveClusterID() {
	if id := m.opts.Machine.View().Cluster(); id != "" {
		m.identity.Update(func(to *datadir.Identity) { to.Cluster, to.Bootstrapping = id, "" })
	}
}

// MarkMember records that this node is a member, so that it can detect its removal later.
func (m *Manager) MarkMember() {
	m.identity.Update(func(to *datadir.Identity) { to.Member, to.Replaces = true, "" })
}

// joinOrBootstrap makes one attempt to join or found a cluster, and returns what the node waits for.
func (m *Manager) joinOrBootstrap(ctx context.Context) waitReason {
	m.mu.Lock()
	via := m.via
	m.mu.Unlock()
	own := m.identity.Get().Cluster
	if m.shouldBootstrapAlone() {
		return waitFor(m.bootstrapRaft(ctx, []consensus.Server{{ID: m.self, Address: m.address(), Voter: true}}))
	}
	if via != "" {
		members := []bootstrap.Peer{{Address: via}}
		if via == m.opts.Join.Address { // that member may have failed since it admitted this node
			for _, address := range m.opts.Join.Gossip {
				members = append(members, bootstrap.Peer{Address: address})
			}
			// An unreachable member can use up the time of the whole attempt.
			rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		}
		return m.joinMembers(ctx, members)
	}
	m.discovery.poll(ctx)
	step := m.bootstrapView().Next()
	m.discovery.setEnough(step.Enough)
	if own != "" {
		step.Join = membersOf(own, m.peers.Members(), step.Join)
	}
	switch {
	case len(step.Join) > 0:
		return m.joinMembers(ctx, step.Join)
	case own != "":
		return waitReason{
			fmt.Sprintf("a member of cluster %s, whose Raft log this node has lost", own),
			"name its nodes with --cluster.peer; if there are none, stop this node and run `tocsin raft recover`",
		}
	case step.Bootstrap != nil:
		return m.bootstrapWith(ctx, step.Bootstrap)
	default:
		return waitReason{step.Wait, step.Advice}
	}
}

// membersOf returns the members of this node's cluster, from its peers and from gossip. Gossip is
// needed because the first node of a cluster may have no peers.
func membersOf(own model.ClusterID, seen []gossip.Member, peers []bootstrap.Peer) []bootstrap.Peer {
	out := slices.DeleteFunc(peers, func(p bootstrap.Peer) bool { return p.Node.Cluster != own })
	for _, peer := range seen {
		if peer.Alive && !peer.Self && peer.Meta.Cluster == own && peer.Meta.Raft != "" {
			out = append(out, bootstrap.Peer{Address: peer.Meta.Raft, Node: bootstrap.Node{ID: peer.Meta.ID, Cluster: own}})
		}
	}
	return out
}

// joinMembers gets a certificate if needed, asks the given members to add this node, and returns what
// it waits for.
func (m *Manager) joinMembers(ctx context.Context, members []bootstrap.Peer) waitReason {
	via := make([]string, len(members))
	for i, peer := range members {
		via[i] = peer.Address
	}
	m.identity.Update(func(to *datadir.Identity) { to.Bootstrapping = "" })
	if m.enroller.NeedsCertificate(members[0].Node.Cluster) {
		at, err := m.enroller.EnrollAtAny(ctx, via)
		if err != nil {
			m.enrollDelay = min(m.enrollDelay+reconcileInterval/2, maxEnrollDelay)
			return waitFor(err)
		}
		m.setJoinAddress(at)
	}
	m.enrollDelay = 0
	return waitFor(m.requestJoin(ctx, via))
}

// joinRequest is the body of transport.KindJoin.
type joinRequest struct {
	ID       model.NodeID    `json:"id"`
	Name     string          `json:"name"`
	Address  string          `json:"address"`
	Cluster  model.ClusterID `json:"cluster,omitempty"`
	Replaces model.NodeID    `json:"replaces,omitempty"`
	// Member: its own log has listed it as a member.
	Member bool `json:"member,omitempty"`
	// Commands is the newest command version that it knows.
	Commands uint32 `json:"commands"`
}

func (m *Manager) encodeJoinRequest() ([]byte, error) {
	own := m.identity.Get()
	return json.Marshal(joinRequest{
		ID: m.self, Name: m.opts.Name, Address: m.address(),
		Cluster: own.Cluster, Replaces: own.Replaces, Member: own.Member, Commands: m.opts.Machine.Knows(),
	})
}

// requestJoin asks each member to add this node, and follows redirects to the leader. It always returns what
// the node waits for next.
func (m *Manager) requestJoin(ctx context.Context, via []string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	body, err := m.encodeJoinRequest()
	if err != nil {
		return err
	}
	asked, refused := make(map[string]bool), false
	for i := 0; i < len(via); i++ {
		if asked[via[i]] {
			continue
		}
		asked[via[i]] = true
		_, callErr := m.client.Call(ctx, via[i], transport.KindJoin, body)
		if callErr == nil {
			return errors.New("the leader's log, after it has added this node")
		}
		var refusal *transport.RemoteError
		final := errors.As(callErr, &refusal) && refusal.Code == transport.CodeRefused
		if !refused || final { // a refusal explains more than a network error
			err, refused = explainJoinError(via[i], callErr), final
		}
		if refusal != nil && refusal.Code == transport.CodeNotLeader && refusal.Message != "" {
			via = append(via, refusal.Message)
		}
	}
	return err
}

// explainJoinError explains why a member did not add this node.
func explainJoinError(at string, err error) error {
	var r *transport.RemoteError
	if errors.As(err, &r) && r.Code == transport.CodeNotLeader && r.Message == "" {
		return pki.WithAdvice(
			fmt.Errorf("a quorum of the cluster, which adds no node without one: %s knows no leader", at),
			"start the members that are missing; if most of them are gone for good, `tocsin help recover`")
	}
	return fmt.Errorf("a leader that adds this node; %s: %w", at, err)
}

// repeatJoin asks again to be added, if a new member has lost its leader. The entry that added it
// may never have been committed; then no later leader knows of this node.
func (m *Manager) repeatJoin(ctx context.Context, cfg consensus.Configuration) {
	if _, recorded := m.opts.Machine.View().Node(m.self); recorded || cfg.IsVoter(m.self) || m.raft.HasQuorum() {
		return
	}
	var via []string
	for _, id := range cfg.Voters() {
		via = append(via, m.raft.Address(id))
	}
	// A voter that is out of reach uses up the time of the whole attempt.
	rand.Shuffle(len(via), func(i, j int) { via[i], via[j] = via[j], via[i] })
	waits := m.requestJoin(ctx, via)
	m.log.Debug("this node has asked again to be added", "waits_for", waits)
}

// correctAddress sends this node's address to the leader if the Raft configuration has another.
func (m *Manager) correctAddress(ctx context.Context, cfg consensus.Configuration) {
	s, _ := cfg.Find(m.self)
	if s.Address == m.address() {
		return
	}
	body, err := m.encodeJoinRequest()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if _, err = m.raft.CallLeader(ctx, transport.KindJoin, body, m.handleJoin); err != nil {
		m.log.Debug("the cluster does not know this node's new address yet", "err", err)
		return
	}
	m.log.Info("the cluster knows this node's new address", "old", s.Address, "new", m.address())
}

// setJoinAddress sets the member to join at. Gossip need not see it.
func (m *Manager) setJoinAddress(address string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.via = address
}
