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
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/gossip"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

const (
	reconcileInterval = 200 * time.Millisecond
	joinTimeout       = 3 * time.Second
	// maxEnrollDelay limits the backoff after a failed enrollment. Each attempt costs every member
	// a TLS handshake.
	maxEnrollDelay = time.Second
)

// Run makes this node a member by joining or bootstrapping a cluster, and then keeps its address in
// the Raft configuration up to date. It returns when ctx ends.
func (m *Manager) Run(ctx context.Context) {
	for {
		m.SaveClusterID()
		if cfg, raftRunning := m.raft.Configuration(); raftRunning {
			m.reconcile(ctx, cfg)
		}
		if !m.raft.Pause(ctx, max(reconcileInterval, m.enrollDelay)) {
			return
		}
	}
}

// reconcile takes the next step toward membership, and records why the node is waiting.
func (m *Manager) reconcile(ctx context.Context, cfg consensus.Configuration) {
	switch member := cfg.Has(m.self); {
	case m.opts.Port.IsReportedRemoved() && !m.raft.HasQuorum(), m.identity.Get().Member && !member:
		m.waiting.set(waitReason{
			"this node was removed from the cluster; it sends notifications only while it cannot reach a node with a quorum",
			"stop this node; to add it again, start it with an empty data directory and --cluster.peer",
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
			m.identity.Update(func(identity *datadir.Identity) { identity.HasOthers = true })
		}
		if cfg.IsLastVoter(m.self) {
			m.raft.StandForElection()
		}
		m.repeatJoin(ctx, cfg)
		m.correctAddress(ctx, cfg)
	}
}

// SaveClusterID copies the cluster ID from the replicated state, if it has one, to the node's
// identity.
func (m *Manager) SaveClusterID() {
	if id := m.opts.Machine.View().Cluster(); id != "" {
		m.identity.Update(func(identity *datadir.Identity) { identity.Cluster, identity.Bootstrapping = id, "" })
	}
}

// MarkMember records in the node's identity that it is a member, so that it can detect its removal
// later.
func (m *Manager) MarkMember() {
	m.identity.Update(func(identity *datadir.Identity) { identity.Member, identity.Replaces = true, "" })
}

// joinOrBootstrap makes one attempt to join or bootstrap a cluster.
func (m *Manager) joinOrBootstrap(ctx context.Context) waitReason {
	m.mu.Lock()
	joinAddress := m.joinAddress
	m.mu.Unlock()
	ownCluster := m.identity.Get().Cluster
	if m.shouldBootstrapAlone() {
		return waitFor(m.bootstrapRaft(ctx, []consensus.Server{{ID: m.self, Address: m.address(), Voter: true}}))
	}
	// The member at which this node enrolled may have been replaced since.
	preferPeers := m.opts.AutoRecover && joinAddress != m.opts.Join.Address && len(m.bootstrapView().Next().Join) > 0
	if joinAddress != "" && !preferPeers {
		members := []bootstrap.Peer{{Address: joinAddress}}
		if joinAddress == m.opts.Join.Address { // the member that admitted this node may have failed since, so try the others too
			addresses := m.opts.Join.Gossip
			if g := m.peers.Gossip(); g != nil && m.opts.Join.Automatic {
				resolved, _, _ := g.PeerAddresses() // a replaced pod has a new address
				addresses = slices.Concat(addresses, slices.DeleteFunc(resolved, m.peers.IsOwnAddress))
			}
			for _, address := range addresses {
				members = append(members, bootstrap.Peer{Address: address})
			}
			// Shuffle, because one unreachable member can use up the whole timeout.
			rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		}
		return m.joinMembers(ctx, members)
	}
	m.discovery.poll(ctx)
	step := m.bootstrapView().Next()
	m.discovery.setEnough(step.Enough)
	if ownCluster != "" {
		step.Join = membersOf(ownCluster, m.peers.Members(), step.Join)
	}
	switch {
	case len(step.Join) > 0:
		return m.joinMembers(ctx, step.Join)
	case ownCluster != "":
		return waitReason{
			fmt.Sprintf("a member of cluster %s, because this node has lost its Raft log", ownCluster),
			"list the members with --cluster.peer; if none is left, stop this node and run `tocsin raft recover`",
		}
	case step.Bootstrap != nil:
		return m.bootstrapWith(ctx, step.Bootstrap)
	default:
		return waitReason{step.Wait, step.Advice}
	}
}

// membersOf returns the gossip members and discovered peers that belong to ownCluster. Gossip is
// needed because the first node of a cluster may have no configured peers.
func membersOf(ownCluster model.ClusterID, gossipMembers []gossip.Member, peers []bootstrap.Peer) []bootstrap.Peer {
	out := slices.DeleteFunc(peers, func(p bootstrap.Peer) bool { return p.Node.Cluster != ownCluster })
	for _, peer := range gossipMembers {
		if peer.Alive && !peer.Self && peer.Meta.Cluster == ownCluster && peer.Meta.Raft != "" {
			out = append(out, bootstrap.Peer{Address: peer.Meta.Raft, Node: bootstrap.Node{ID: peer.Meta.ID, Cluster: ownCluster}})
		}
	}
	return out
}

// joinMembers enrolls if necessary, and then asks the given members to add this node.
func (m *Manager) joinMembers(ctx context.Context, members []bootstrap.Peer) waitReason {
	addresses := make([]string, len(members))
	for i, peer := range members {
		addresses[i] = peer.Address
	}
	m.identity.Update(func(identity *datadir.Identity) { identity.Bootstrapping = "" })
	if m.enroller.NeedsCertificate(members[0].Node.Cluster) {
		address, err := m.enroller.EnrollAtAny(ctx, addresses)
		if err != nil {
			m.enrollDelay = min(m.enrollDelay+reconcileInterval/2, maxEnrollDelay)
			return waitFor(err)
		}
		m.setJoinAddress(address)
	}
	m.enrollDelay = 0
	return waitFor(m.requestJoin(ctx, addresses))
}

// joinRequest is the body of transport.KindJoin.
type joinRequest struct {
	ID       model.NodeID    `json:"id"`
	Name     string          `json:"name"`
	Address  string          `json:"address"`
	Cluster  model.ClusterID `json:"cluster,omitempty"`
	Replaces model.NodeID    `json:"replaces,omitempty"`
	// Commands is the newest command version that the node supports.
	Commands uint32 `json:"commands"`
}

func (m *Manager) encodeJoinRequest() ([]byte, error) {
	identity := m.identity.Get()
	return json.Marshal(joinRequest{
		ID: m.self, Name: m.opts.Name, Address: m.address(),
		Cluster: identity.Cluster, Replaces: identity.Replaces, Commands: m.opts.Machine.MaxVersion(),
	})
}

// requestJoin sends a join request to each address in turn, and follows redirects to the leader. It
// always returns an error. The error's text completes the sentence "the node is waiting for …".
// Even after a successful request, the node is still waiting for the leader's log.
func (m *Manager) requestJoin(ctx context.Context, addresses []string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	body, err := m.encodeJoinRequest()
	if err != nil {
		return err
	}
	asked, refused := make(map[string]bool), false
	for i := 0; i < len(addresses); i++ {
		if asked[addresses[i]] {
			continue
		}
		asked[addresses[i]] = true
		_, callErr := m.client.Call(ctx, addresses[i], transport.KindJoin, body)
		if callErr == nil {
			return errors.New("the leader, which has added this node, to replicate its log")
		}
		var refusal *transport.RemoteError
		isRefusal := errors.As(callErr, &refusal) && refusal.Code == transport.CodeRefused
		if !refused || isRefusal { // a refusal explains more than a network error
			err, refused = explainJoinError(addresses[i], callErr), isRefusal
		}
		if refusal != nil && refusal.Code == transport.CodeNotLeader && refusal.Message != "" {
			addresses = append(addresses, refusal.Message)
		}
	}
	return err
}

// explainJoinError rewords a member's error so that it completes the sentence "the node is waiting
// for …".
func explainJoinError(address string, err error) error {
	var r *transport.RemoteError
	if errors.As(err, &r) && r.Code == transport.CodeNotLeader && r.Message == "" {
		return pki.WithHint(
			fmt.Errorf("a quorum, which the cluster needs to add a node: %s knows no leader", address),
			"start the missing members; if most of them are permanently lost, see `tocsin help recover`")
	}
	return fmt.Errorf("a leader to add this node; %s: %w", address, err)
}

// repeatJoin sends the join request again if this node is a new member and has lost its leader. The
// log entry that added the node may never have been committed. Later leaders would then not know
// about the node.
func (m *Manager) repeatJoin(ctx context.Context, cfg consensus.Configuration) {
	if _, recorded := m.opts.Machine.View().Node(m.self); recorded || cfg.IsVoter(m.self) || m.raft.HasQuorum() {
		return
	}
	var addresses []string
	for _, id := range cfg.Voters() {
		addresses = append(addresses, m.raft.Address(id))
	}
	// Shuffle, because one unreachable voter can use up the whole timeout.
	rand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	reason := m.requestJoin(ctx, addresses)
	m.log.Debug("Repeated join request", "waiting_for", reason)
}

// correctAddress sends this node's address to the leader if the Raft configuration lists a
// different address.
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
		m.log.Debug("Failed to update this node's address in the cluster", "err", err)
		return
	}
	m.log.Info("Updated this node's address in the cluster", "old", s.Address, "new", m.address())
}

// setJoinAddress makes Run join at address instead of at a discovered peer.
func (m *Manager) setJoinAddress(address string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.joinAddress = address
}
