package members

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// Founding a cluster with other nodes. Package bootstrap decides who does it and with which
// voters. That node begins only when each of the others has promised to be part of no other
// list, and has taken its certificate. So two nodes that see different others cannot begin
// two clusters.

// promiseTTL is how long a promise binds: longer than a proposer needs from the
// first promise to the first log entry that reaches the others.
const promiseTTL = 20 * time.Second

// promise names the new cluster that this node has promised to join, and when that expires.
type promise struct {
	cluster model.ClusterID
	until   time.Time
}

// bootstrapWith bootstraps a cluster of the given nodes, this one first, and returns what it waits for.
func (m *Manager) bootstrapWith(ctx context.Context, initial []bootstrap.Peer) waitReason {
	proposal := bootstrap.Proposal{Cluster: m.proposedClusterID()}
	for _, p := range initial {
		proposal.Voters = append(proposal.Voters, bootstrap.Voter{ID: p.Node.ID, Address: p.Node.Address})
	}
	if err := m.gatherPromises(ctx, proposal, initial); err != nil {
		return waitFor(fmt.Errorf("the promise of all founders: %w", err))
	}
	var voters []consensus.Server
	for _, v := range proposal.Voters {
		voters = append(voters, consensus.Server{ID: v.ID, Address: v.Address, Voter: true})
	}
	err := m.bootstrapRaft(ctx, voters)
	if err == nil {
		m.discovery.setEnough(false) // firstElectionTime counts from here
	}
	return waitFor(err)
}

func (m *Manager) gatherPromises(ctx context.Context, proposal bootstrap.Proposal, initial []bootstrap.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	body, err := json.Marshal(proposal)
	if err != nil {
		return err
	}
	if err := m.Promise(proposal); err != nil {
		return err
	}
	for i, v := range proposal.Voters[1:] {
		if !m.ca.IsDisabled() {
			err = m.enroller.Invite(ctx, initial[i+1].Address, v, proposal)
		} else {
			_, err = m.client.Call(ctx, initial[i+1].Address, transport.KindBootstrap, body)
		}
		if err != nil {
			return fmt.Errorf("node %s: %w", v.ID, err)
		}
	}
	return nil
}

// Promise promises to be part of a new cluster, or says why not.
func (m *Manager) Promise(proposal bootstrap.Proposal) error {
	if proposal.Cluster == "" || len(proposal.Voters) == 0 {
		return transport.Refusef("malformed list of founders")
	}
	if err := m.recordPromise(proposal, m.bootstrapView()); err != nil {
		return err
	}
	// The promise must survive a restart: it keeps the node from voting in another founding
	// (transport.Hello).
	if err := m.identity.Save(); err != nil {
		return transport.Refusef("this node cannot keep its promise: %v", err)
	}
	return nil
}

func (m *Manager) recordPromise(proposal bootstrap.Proposal, v bootstrap.View) error {
	candidates, initial := v.Candidates(), v.InitialMembers()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case !m.isEmpty():
		return transport.Refusef("this node has a cluster or a Raft log already")
	case !slices.ContainsFunc(proposal.Voters, func(v bootstrap.Voter) bool { return v.ID == m.self }):
		return transport.Refusef("this node is not on the list of founders")
	case v.Expect == 0 && !bootstrap.IsEnough(len(proposal.Voters), v.ExpectedSize()), v.Expect > 0 && len(proposal.Voters) != v.Expect:
		return transport.Refusef("%d founders are not enough for this node, which counts %d nodes", len(proposal.Voters), v.ExpectedSize())
	case slices.ContainsFunc(proposal.Voters, func(v bootstrap.Voter) bool { return !isAmong(candidates, v.ID) }):
		return bootstrap.ErrNotReady
	case initial != nil && initial[0].Node.ID < proposal.Voters[0].ID:
		return transport.Refusef("node %s has a lower ID and is to found the cluster", initial[0].Node.ID)
	case m.promise.cluster != "" && m.promise.cluster != proposal.Cluster && time.Now().Before(m.promise.until):
		return transport.Refusef("this node has promised to be part of another new cluster")
	}
	m.promise = promise{proposal.Cluster, time.Now().Add(promiseTTL)}
	m.identity.Update(func(to *datadir.Identity) { to.Bootstrapping = proposal.Cluster })
	return nil
}

func isAmong(peers []bootstrap.Peer, id model.NodeID) bool {
	return slices.ContainsFunc(peers, func(p bootstrap.Peer) bool { return p.Node.ID == id })
}

// bootstrapID returns the cluster ID that the founders agreed on, or this node's own if it founds
// alone.
func (m *Manager) bootstrapID() model.ClusterID {
	return cmp.Or(m.identity.Get().Bootstrapping, m.proposedClusterID())
}

// IsPromised reports whether this node may still take part in a new cluster: it has promised to,
// and has no other by now.
func (m *Manager) IsPromised(cluster model.ClusterID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isEmpty() && m.promise.cluster == cluster
}

// isEmpty reports whether this node has no Raft configuration and was never in a cluster.
func (m *Manager) isEmpty() bool {
	cfg, up := m.raft.Configuration()
	return up && len(cfg.Servers) == 0 && m.identity.Get().Cluster == ""
}

// InitCluster runs when a term begins. It writes the cluster's ID and authority to the state, unless an
// earlier leader has.
func (m *Manager) InitCluster(t *consensus.Term) error {
	if m.opts.Machine.View().Cluster() == "" {
		cmds := []command.Command{command.FoundCluster{ID: m.bootstrapID()}}
		if common := m.commonVersion(); common > 0 {
			cmds = append(cmds, command.SetMinVersion{Version: common})
		}
		if _, err := t.Propose(t.Context(), cmds...); err != nil {
			return fmt.Errorf("found the cluster: %w", err)
		}
		m.log.Info("a new cluster is founded", "cluster", m.opts.Machine.View().Cluster())
	}
	return m.ca.InitState(t)
}

// Describe returns this node's answer to a peer without a cluster.
func (m *Manager) Describe() bootstrap.Node {
	w := bootstrap.Node{ID: m.self, Address: m.address(), Commands: m.opts.Machine.Knows(), Empty: m.isEmpty()}
	if m.raft.IsMember() {
		w.Cluster = m.identity.Get().Cluster
	}
	if ids := m.discovery.ids(); ids != nil {
		w.Peers = append([]model.NodeID{m.self}, ids...)
	}
	return w
}

// bootstrapView is what this node sees of its peers.
func (m *Manager) bootstrapView() bootstrap.View {
	return m.discovery.view(m.Describe(), m.opts.BootstrapExpect)
}

// A founder may die, or lose its disk, before the first log entry is committed. The others then
// found a cluster without it. What the aborted attempt left in a Raft log must not keep a node out.

var (
	// errBootstrapAborted: this node has the list of voters of the aborted cluster in its log.
	errBootstrapAborted = errors.New("the cluster that this node was to found never came to be, and its peers have another")
	// errNoFirstLeader: the log has nothing but that list, and its voters elect nobody.
	errNoFirstLeader = errors.New("the cluster that this node was to found has elected no leader, and its peers can found another")
	// errVotedInAborted: this node has voted in the aborted cluster, or was killed when it began to
	// write its log. Raft founds no cluster on such a log.
	errVotedInAborted = errors.New("the raft log is of a cluster that never came to be, and this node is to found another")
)

// firstElectionTimeout is how long a founder waits for the first leader while it could found another
// cluster.
const firstElectionTimeout = 5 * time.Second

// abortBootstrap gives up the cluster that this node promised to found, and reports whether it did.
// It does so if a peer is in another cluster, or if there never was a leader and enough peers are
// still empty.
func (m *Manager) abortBootstrap(ctx context.Context) bool {
	promised := m.identity.Get().Bootstrapping // "" once the node joins a cluster, or its own is founded
	if promised == "" || m.raft.HasQuorum() {
		return false
	}
	m.discovery.poll(ctx)
	v := m.bootstrapView()
	if slices.ContainsFunc(v.Peers, func(p bootstrap.Peer) bool { return p.Node.Cluster != "" && p.Node.Cluster != promised }) {
		m.resetRaft(errBootstrapAborted)
		return true
	}
	v.Self.Empty = m.identity.Get().Cluster == "" && len(m.raft.Voters()) > 1 // as it would be without its log
	enough := v.Next().Enough
	m.discovery.setEnough(enough)
	return enough && v.EnoughFor >= firstElectionTimeout &&
		m.raft.ResetIfNeverLed(errNoFirstLeader, func() { m.setLogAside(errNoFirstLeader) })
}

// resetRaft restarts Raft with an empty log, because its log is of an aborted cluster.
func (m *Manager) resetRaft(cause error) {
	m.raft.Reset(cause, func() { m.setLogAside(cause) })
}

// setLogAside sets the Raft log of an aborted cluster aside. Unless the node is founding the next
// one already, it also drops its certificate and its promise.
func (m *Manager) setLogAside(cause error) {
	leave := !errors.Is(cause, errVotedInAborted)
	aside, err := store.SetAside(m.opts.Files.Dir, m.opts.WallNow())
	if err != nil {
		m.log.Error("the raft log of a cluster that never came to be cannot be set aside; it is tried again", "err", err)
		return
	}
	if err = m.opts.Files.CreateDir(); leave {
		err = errors.Join(err, m.ca.DeleteCertificate())
		// The node has forgotten its votes. With a new ID it gives no more to the aborted cluster.
		next := m.renewProposedClusterID()
		m.identity.Update(func(to *datadir.Identity) { to.Member, to.HasOthers, to.Bootstrapping = false, false, next })
	}
	if err != nil {
		m.log.Error("the data folder could not be prepared for another cluster; repair the disk, and start this node with an empty folder", "err", err)
	}
	m.log.Warn("this node begins with an empty raft log", "cause", cause, "set_aside", aside)
}

// proposedClusterID returns the ID of the cluster that this node may propose.
func (m *Manager) proposedClusterID() model.ClusterID {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.proposedID
}

// renewProposedClusterID replaces that ID, so that no ID gets two lists of voters. It also ends the promise.
func (m *Manager) renewProposedClusterID() model.ClusterID {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.proposedID, m.promise = model.ClusterID(uuid.NewString()), promise{}
	return m.proposedID
}

// shouldBootstrapAlone reports whether this node, while it is no member, bootstraps a cluster of its own.
func (m *Manager) shouldBootstrapAlone() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.alone || m.identity.Get().Cluster == "" && !m.opts.HasPeers && m.opts.BootstrapExpect < 2 && m.opts.Join.Address == ""
}

// bootstrapRaft bootstraps Raft with the given voters.
func (m *Manager) bootstrapRaft(ctx context.Context, voters []consensus.Server) error {
	if err := m.ca.IssueOwnCertificate(m.bootstrapID()); err != nil {
		return fmt.Errorf("form a cluster: %w", err)
	}
	err := m.raft.Bootstrap(ctx, voters)
	if errors.Is(err, consensus.ErrLogInUse) {
		if cfg, _ := m.raft.Configuration(); len(cfg.Servers) == 0 {
			m.resetRaft(errVotedInAborted)
			return errVotedInAborted
		}
	} else if err != nil {
		return fmt.Errorf("form a cluster: %w", err)
	}
	m.log.Info("founding a new cluster", "voters", len(voters))
	m.raft.StandForElection()
	return nil
}
