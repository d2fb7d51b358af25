package members

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/lifecycle"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Two Raft logs cannot be merged, so a node moves to another cluster under a new ID, with an empty log:
//
//  1. While it still runs in its own cluster, it enrolls in the other cluster and checks that the
//     leader there would add it. A refusal changes nothing.
//  2. datadir.Move commits it to the move.
//  3. The application restarts it with Options.Join. It then joins like any empty node, and package
//     join imports its data.

const (
	// prepareTimeout limits step 1.
	prepareTimeout = 15 * time.Second
	// expectedTTL is how long a leader expects a node to join after the node has passed step 1.
	// While the leader expects a node, it refuses to join another cluster itself.
	expectedTTL = time.Minute
	// maxExpected limits the number of nodes that a leader expects at once.
	maxExpected = 64
)

var errJoiningOther = transport.Refusef("that node is joining another cluster itself; join a member of that cluster instead")

// joinCheck is the body of transport.RouteCheckJoin.
type joinCheck struct {
	joinRequest
	// From is the cluster that the node will leave, and Label is its --cluster.label.
	From  model.ClusterID `json:"from"`
	Label string          `json:"label,omitempty"`
}

// expectedNode is a node that passed the joinCheck and is about to join.
type expectedNode struct {
	name        string
	fromCluster model.ClusterID
	expiresAt   time.Time
}

// moveAutomatically performs a Move that no operator has asked for. It tries each member in turn,
// because only some may list this node.
func (m *Manager) moveAutomatically(ctx context.Context, step lifecycle.Step) (err error) {
	for _, p := range step.Peers {
		if err = m.move(ctx, step, datadir.Join{Address: p.Address, Automatic: true}, nil); err == nil {
			return nil
		}
	}
	m.backOff(maxMoveDelay)
	return fmt.Errorf("its move to cluster %s, because %s: %w", step.Peers[0].Node.Cluster, step.Reason, err)
}

// move performs steps 1 and 2 for the cluster at j.Address, and calls Options.Restart. Until the
// restart the node keeps working, but refuses new members.
func (m *Manager) move(ctx context.Context, step lifecycle.Step, j datadir.Join, token *nodeauth.Token) error {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	m.moveMu.Lock()
	defer m.moveMu.Unlock()
	if m.departing.Load() {
		return nil
	}
	wasAlone := len(m.raft.Voters()) == 1 && m.raft.IsMember() || m.bootstrapsAlone()
	if wasAlone { // the node may still be bootstrapping its cluster
		select {
		case <-m.opts.Ready:
		case <-ctx.Done():
			return m.raft.NoQuorum(ctx.Err())
		}
	}
	if err := m.checkRestart(ctx, step.Action); err != nil {
		return model.Errorf(model.ErrUnavailable, "this node cannot move now, because %v", err)
	}
	before, _ := m.raft.Configuration()
	id, err := m.nextID()
	if err != nil {
		return err
	}
	grant, err := m.enroller.Apply(ctx, j.Address, enroll.Application{Node: id, Token: token, Automatic: j.Automatic})
	if err == nil {
		err = m.checkJoin(ctx, j.Address, id, grant.Credentials)
	}
	if err != nil {
		return fmt.Errorf("%w at %s: %w; this node is unchanged", consensus.ErrRefused, j.Address, err)
	}
	j.Members = grant.Members
	if err := m.commitMove(j, id, grant.Credentials, len(before.Servers)); err != nil {
		return err
	}
	m.log.Warn("Restarting to move to another cluster",
		"reason", step.Reason, "cluster", grant.Credentials.Cluster, "address", j.Address, "new_id", string(id))
	m.opts.Restart(step)
	return nil
}

// checkRestart returns the reason why the node's files must not be replaced now, or nil.
func (m *Manager) checkRestart(ctx context.Context, action lifecycle.Action) error {
	if _, err := m.raft.DiskFailure(); err != nil {
		return fmt.Errorf("its disk has failed: %w", err)
	}
	return m.opts.CheckRestart(ctx, action)
}

// nextID returns the ID under which this node joins another cluster. Retries use the same ID,
// because a single-use join token is bound to the first ID that uses it.
func (m *Manager) nextID() (model.NodeID, error) {
	m.identity.Update(func(identity *datadir.Identity) {
		if identity.NextID == "" {
			identity.NextID = datadir.NewNodeID()
		}
	})
	return m.identity.Get().NextID, m.identity.Save()
}

// checkJoin checks that the leader of the cluster at address would add this node under the given ID.
func (m *Manager) checkJoin(ctx context.Context, address string, id model.NodeID, credentials nodeauth.Credentials) error {
	client, err := m.guestClient(id, credentials)
	if err != nil {
		return err
	}
	defer client.Close()
	node, err := m.enroller.Identify(ctx, address)
	if err != nil {
		return err
	}
	if node.Address == m.address() {
		return nodeauth.WithHint(fmt.Errorf("both nodes advertise the address %s", node.Address), addressAdvice)
	}
	body, err := json.Marshal(joinCheck{
		joinRequest: joinRequest{ID: id, Name: m.opts.Name, Address: m.address(), Commands: m.opts.Machine.MaxVersion()},
		From:        m.identity.Get().Cluster, Label: m.opts.ClusterLabel,
	})
	if err != nil {
		return err
	}
	// Call the advertised address, because this node will use that once it is a member.
	_, err = client.Call(ctx, node.Address, transport.RouteCheckJoin, body)
	switch refusal, refused := errors.AsType[*transport.RemoteError](err); {
	case err != nil && !refused:
		return nodeauth.WithHint(fmt.Errorf("the remote node advertises %s: %w", node.Address, err), addressAdvice)
	case refused && refusal.Code == transport.CodeNotLeader && refusal.Message == "":
		return errors.New("the cluster has no leader; start its missing members")
	case refused && refusal.Code == transport.CodeNotLeader:
		_, err = client.Call(ctx, refusal.Message, transport.RouteCheckJoin, body)
	}
	return err
}

const addressAdvice = "open the cluster port in the firewall, or restart the node with --cluster.advertise-address=IP:PORT"

// guestClient returns a client for the cluster with the given credentials. It introduces itself with
// the given ID, as a node that has no cluster.
func (m *Manager) guestClient(id model.NodeID, credentials nodeauth.Credentials) (*transport.Client, error) {
	trust, err := nodeauth.NewTrust(nodeauth.Options{External: m.opts.ExternalCerts})
	if err != nil {
		return nil, err
	}
	dialer := m.opts.Dialer
	dialer.TLS = func(string) (*tls.Config, error) { return trust.ClientConfig(false) }
	port := transport.NewPort(transport.PortOptions{
		Dialer: dialer, Trust: trust, Refusals: &nodeauth.Refusals{Logger: m.log}, Now: m.opts.Now, Logger: m.log,
		Self:    func() transport.Hello { return transport.Hello{Node: id, Name: m.opts.Name} },
		Removed: func() map[model.NodeID]time.Time { return nil },
	})
	return &transport.Client{Dial: port.DialRPC}, trust.Adopt(credentials)
}

// commitMove performs step 2. It fails if this node's cluster has grown beyond memberCount meanwhile,
// or is about to.
func (m *Manager) commitMove(j datadir.Join, id model.NodeID, credentials nodeauth.Credentials, memberCount int) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if cfg, _ := m.raft.Configuration(); len(cfg.Servers) > memberCount {
		return fmt.Errorf("%w: another node has just joined this node's cluster", consensus.ErrRefused)
	}
	m.pruneExpected()
	for _, e := range m.expected {
		// If two nodes join each other at the same time, each expects the other. Only the node with
		// the greater cluster ID leaves its cluster.
		if e.fromCluster != credentials.Cluster || m.identity.Get().Cluster < credentials.Cluster {
			return fmt.Errorf("%w: node %s is joining this node's cluster; if that join has failed, retry in a minute", consensus.ErrRefused, e.name)
		}
	}
	identity := datadir.Identity{ID: id, Replaces: m.self, HasOthers: true}
	if err := datadir.Move(m.opts.DataDir, m.opts.WallNow(), j, identity, credentials.Encode()); err != nil {
		return fmt.Errorf("record the move: %w", err)
	}
	m.departing.Store(true)
	// If the old data directory is ever restored, it must not join under the same ID again.
	m.identity.Update(func(identity *datadir.Identity) { identity.NextID = "" })
	return nil
}

// pruneExpected drops the nodes that did not join in time. The caller must hold m.changeMu.
func (m *Manager) pruneExpected() {
	for id, e := range m.expected {
		if time.Now().After(e.expiresAt) {
			delete(m.expected, id)
		}
	}
}

// handleJoinCheck checks that handleJoin would add a node, without adding it. It runs on the
// leader.
func (m *Manager) handleJoinCheck(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	var c joinCheck
	if err := json.Unmarshal(body, &c); err != nil || c.ID == "" || c.Address == "" {
		return nil, transport.Refusef("malformed join request")
	}
	if c.Label != m.opts.ClusterLabel {
		return nil, transport.Refusef("the cluster has --cluster.label=%q, but the joining node has %q", m.opts.ClusterLabel, c.Label)
	}
	if err := m.checkCommandVersion(c.joinRequest); err != nil {
		return nil, err
	}
	if _, err := m.enroller.Identify(ctx, c.Address); err != nil {
		return nil, transport.Refusef("the leader cannot reach the joining node at %s: %v; %s", c.Address, err, addressAdvice)
	}
	for _, s := range t.Configuration().Servers {
		switch {
		case s.ID == c.ID:
			return nil, transport.Refusef("node %s is already a member; remove it with `tocsin raft remove-peer`", c.ID)
		case s.Address == c.Address && (s.ID == m.self || m.peers.IsReachable(ctx, s.ID, s.Address)):
			return nil, transport.Refusef("member %s is alive at the joining node's address %s", s.ID, s.Address)
		}
	}
	return nil, m.addExpected(c)
}

// addExpected records that the node in c is about to join. While the record lasts, this node
// refuses to leave its cluster.
func (m *Manager) addExpected(c joinCheck) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	m.pruneExpected()
	switch {
	case m.departing.Load():
		return errJoiningOther
	case len(m.expected) >= maxExpected:
		return transport.Refusef("too many nodes are joining; retry in a minute")
	}
	m.expected[c.ID] = expectedNode{name: c.Name, fromCluster: c.From, expiresAt: time.Now().Add(expectedTTL)}
	return nil
}
