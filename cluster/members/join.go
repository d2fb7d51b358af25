package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// joinTimeout limits one request to join, including its redirects.
const joinTimeout = 3 * time.Second

// maintainMembership does the routine work of a member. It returns false if the node has aborted its
// bootstrap, and is no longer a member.
func (m *Manager) maintainMembership(ctx context.Context, cfg consensus.Configuration) bool {
	if m.Status().State != lifecycle.Member {
		m.enough.set(false) // firstElectionTimeout starts now, and excludes the wait for missing nodes
	}
	if m.abortBootstrap(ctx) {
		return false
	}
	m.MarkMember()
	if len(cfg.Servers) > 1 {
		m.identity.Update(func(identity *datadir.Identity) { identity.HasOthers = true })
	}
	if m.raft.HasQuorum() {
		m.hadQuorum.Store(true)
	}
	if m.raft.HasQuorum() && m.recoversAutomatically() {
		m.identity.Update(func(identity *datadir.Identity) { identity.PeerCount = len(m.opts.ConfiguredPeers) })
	}
	if cfg.IsLastVoter(m.self) {
		m.raft.StandForElection()
	}
	m.repeatJoin(ctx, cfg)
	m.correctAddress(ctx, cfg)
	return true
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

// join asks the given members of one cluster to add this node. It first enrolls if this node lacks
// their key. Like requestJoin, it always returns an error.
func (m *Manager) join(ctx context.Context, members []lifecycle.Peer) error {
	addresses := make([]string, len(members))
	for i, peer := range members {
		addresses[i] = peer.Address
	}
	m.identity.Update(func(identity *datadir.Identity) { identity.Bootstrapping = "" })
	if m.enrollment.KeyCluster() == members[0].Node.Cluster {
		// The key may have been rotated since this node received it.
		if err := m.requestJoin(ctx, addresses); !errors.Is(err, nodeauth.ErrUnknownKey) {
			return err
		}
	}
	if err := m.enrollAtAny(ctx, addresses); err != nil {
		m.backOff(maxJoinDelay)
		return err
	}
	return m.requestJoin(ctx, addresses)
}

// enrollAtAny tries each address in turn, because only some members may list this node. It returns
// the first error that comes with advice, or else the last one.
func (m *Manager) enrollAtAny(ctx context.Context, addresses []string) (err error) {
	for _, address := range addresses {
		failure := m.enroller.Enroll(ctx, address, enroll.Application{Automatic: m.identity.Get().Cluster != ""})
		if failure == nil {
			return nil
		}
		if nodeauth.Hint(err) == "" {
			err = fmt.Errorf("a member to admit this node; %s: %w", address, failure)
		}
	}
	return err
}

// joinRequest is the body of transport.RouteJoin.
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
		_, callErr := m.client.Call(ctx, addresses[i], transport.RouteJoin, body)
		if callErr == nil {
			return errors.New("the leader, which has added this node, to replicate its log")
		}
		var refusal *transport.RemoteError
		isRefusal := errors.As(callErr, &refusal) && refusal.Code == transport.CodeRefused
		if !refused || isRefusal { // a refusal explains more than a network error
			err = explainJoinError(addresses[i], callErr)
			refused = isRefusal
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
		return nodeauth.WithHint(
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
	if _, err = m.raft.CallLeader(ctx, transport.RouteJoin, body, m.handleJoin); err != nil {
		m.log.Debug("Failed to update this node's address in the cluster", "err", err)
		return
	}
	m.log.Info("Updated this node's address in the cluster", "old", s.Address, "new", m.address())
}
