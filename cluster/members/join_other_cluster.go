package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// The only member of a cluster may join another cluster. Two Raft logs cannot be merged, so the
// node joins under a new ID with an empty log:
//
//  1. While it still runs its own cluster, it enrolls in the other cluster and checks that the
//     leader there would add it. A refusal changes nothing.
//  2. It writes datadir.JoinFile, which commits it to the join.
//  3. The caller closes the node, calls datadir.ResumeJoin, and opens it again with Options.Join.
//     From then on it joins like any new node.

const (
	// prepareTimeout limits step 1.
	prepareTimeout = 15 * time.Second
	// expectedTTL is how long a leader expects a node to join after the node has passed step 1.
	// While the leader expects a node, it refuses to join another cluster itself.
	expectedTTL = time.Minute
	// maxExpected limits the number of nodes that a leader expects at once.
	maxExpected = 64
)

var (
	// errClusteringDisabled means that this node has no cluster port.
	errClusteringDisabled = model.Errorf(model.ErrInvalid, "clustering is disabled on this node; restart it without the empty --cluster.listen-address")

	errJoiningOther = transport.Refusef("that node is joining another cluster itself; join a member of that cluster instead")
)

// joinCheck is the body of transport.KindCheckJoin. The response is a JSON array of the members'
// gossip addresses.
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

// IsAlone reports whether this node is the only member of its cluster, or is about to bootstrap
// such a cluster.
func (m *Manager) IsAlone() bool {
	cfg, _ := m.raft.Configuration()
	if len(cfg.Servers) == 0 {
		return !m.identity.Get().Member && m.shouldBootstrapAlone()
	}
	return len(cfg.Servers) == 1 && cfg.Has(m.self)
}

// PrepareJoin commits this node to joining the cluster of the node at r.Address. This node must be
// the only member of its own cluster. After PrepareJoin succeeds, the caller must restart the node;
// until then the node keeps working, but refuses new members. After an error the node is unchanged.
// Calls must not overlap.
//
// It returns ErrJoinSelf, ErrAlreadyMember, consensus.ErrRefused with the reason, an error of
// pki.ParseToken, or a disk error. It also fails if clustering is disabled.
func (m *Manager) PrepareJoin(ctx context.Context, r model.JoinRequest) (datadir.Join, error) {
	token, err := parseJoinToken(r.Token)
	switch {
	case err != nil:
		return datadir.Join{}, err
	case m.peers.Gossip() == nil:
		return datadir.Join{}, errClusteringDisabled
	case m.peers.IsOwnAddress(r.Address):
		return datadir.Join{}, ErrJoinSelf
	case !m.IsAlone():
		return datadir.Join{}, ErrAlreadyMember
	}
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	select {
	case <-m.opts.Ready:
	case <-ctx.Done():
		return datadir.Join{}, m.raft.NoQuorum(ctx.Err())
	}
	j := datadir.Join{
		Phase: datadir.JoinAdmitted, Address: r.Address, ImportToken: r.ImportToken, Automatic: r.Automatic,
		KeptIn: "before-join-" + m.opts.WallNow().UTC().Format("20060102T150405.000Z"),
	}
	if j.Node, err = m.nextID(); err != nil {
		return datadir.Join{}, err
	}
	target, err := m.requestAdmission(ctx, &j, token)
	switch {
	case errors.Is(err, enroll.ErrSelf):
		return datadir.Join{}, fmt.Errorf("%w (if that is another machine, its data directory is a copy of this node's: empty one of the two)", ErrJoinSelf)
	case errors.Is(err, enroll.ErrOwnCluster):
		return datadir.Join{}, fmt.Errorf("%w at %s: %w, but is not a member; see `tocsin help recover`", consensus.ErrRefused, r.Address, err)
	case err != nil:
		return datadir.Join{}, fmt.Errorf("%w; this node is unchanged", explainEnrollError(r.Address, err))
	}
	return j, m.commitJoin(j, target)
}

// nextID returns the ID under which this node joins another cluster. Retries use the same ID,
// because a single-use join token and an admitted address are bound to the first ID that uses them.
func (m *Manager) nextID() (model.NodeID, error) {
	m.identity.Update(func(identity *datadir.Identity) {
		if identity.NextID == "" {
			identity.NextID = datadir.NewNodeID()
		}
	})
	return m.identity.Get().NextID, m.identity.Save()
}

// requestAdmission enrolls in the cluster at j.Address and checks that its leader would add this
// node. It fills in j.Credentials and j.Gossip, and returns the cluster's ID.
func (m *Manager) requestAdmission(ctx context.Context, j *datadir.Join, token *pki.Token) (model.ClusterID, error) {
	trust, credentials, err := m.enroller.EnrollElsewhere(ctx, j.Address, token, j.Node)
	if err != nil {
		return "", err
	}
	j.Credentials = credentials
	client := m.guestClient(j.Node, trust)
	defer client.Close()
	node, err := describeNode(ctx, client, j.Address)
	ownCluster := m.identity.Get().Cluster
	switch {
	case err != nil:
		return "", err
	case node.ID == m.self:
		return "", enroll.ErrSelf
	case node.Cluster == ownCluster:
		return "", enroll.ErrOwnCluster
	case node.Cluster == "":
		return "", errors.New("the remote node is not a member of a cluster")
	}
	body, err := json.Marshal(joinCheck{
		joinRequest: joinRequest{ID: j.Node, Name: m.opts.Name, Address: m.address(), Commands: m.opts.Machine.MaxVersion()},
		From:        ownCluster, Label: m.opts.ClusterLabel,
	})
	if err != nil {
		return "", err
	}
	if node.Address == m.address() {
		return "", pki.WithHint(fmt.Errorf("both nodes advertise the address %s", node.Address), addressAdvice)
	}
	// Call the advertised address instead of j.Address, because this node will use the advertised
	// address once it is a member.
	response, err := client.Call(ctx, node.Address, transport.KindCheckJoin, body)
	refusal, refused := errors.AsType[*transport.RemoteError](err)
	switch {
	case err != nil && !refused:
		return "", pki.WithHint(fmt.Errorf("the remote node advertises %s: %w", node.Address, err), addressAdvice)
	case refused && refusal.Code == transport.CodeNotLeader && refusal.Message == "":
		return "", errors.New("the cluster has no leader; start its missing members")
	case refused && refusal.Code == transport.CodeNotLeader:
		response, err = client.Call(ctx, refusal.Message, transport.KindCheckJoin, body)
	}
	if err != nil {
		return "", err
	}
	return node.Cluster, json.Unmarshal(response, &j.Gossip)
}

const addressAdvice = "open the cluster port in the firewall, or restart the node with --cluster.advertise-address=IP:PORT"

// guestClient returns an RPC client that introduces itself with the given node ID, as a node that
// has no cluster.
func (m *Manager) guestClient(id model.NodeID, trust *pki.Trust) *transport.Client {
	dialer := m.opts.Dialer
	if trust != nil {
		dialer.TLS = trust.ClientConfig
	}
	port := transport.NewPort(transport.PortOptions{
		Dialer: dialer, Trust: trust, Refusals: &pki.Refusals{Logger: m.log}, Now: m.opts.Now, Logger: m.log,
		Self:  func() transport.Hello { return transport.Hello{Node: id, Name: m.opts.Name} },
		Check: func(transport.Hello, string, bool) (string, error) { return "", nil },
	})
	return &transport.Client{Dial: port.DialRPC}
}

func describeNode(ctx context.Context, client *transport.Client, address string) (node bootstrap.Node, err error) {
	b, err := client.Call(ctx, address, transport.KindIdentify, nil)
	if err != nil {
		return node, err
	}
	return node, json.Unmarshal(b, &node)
}

// commitJoin writes j to disk. It fails if another node has joined this node's cluster meanwhile,
// or is about to join it.
func (m *Manager) commitJoin(j datadir.Join, target model.ClusterID) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if !m.IsAlone() {
		return ErrAlreadyMember
	}
	m.pruneExpected()
	for _, e := range m.expected {
		// If two nodes join each other at the same time, each expects the other. Only the node with
		// the greater cluster ID leaves its cluster.
		if e.fromCluster != target || m.identity.Get().Cluster < target {
			return fmt.Errorf("%w: node %s is joining this node's cluster; if that join has failed, retry in a minute", consensus.ErrRefused, e.name)
		}
	}
	if err := j.Save(m.opts.DataDir); err != nil {
		_ = os.Remove(filepath.Join(m.opts.DataDir, datadir.JoinFile)) // the file may exist, if only the final sync failed
		return fmt.Errorf("record the join: %w", err)
	}
	m.departing = true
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
	if err := m.enroller.CheckReachable(ctx, c.Address); err != nil {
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
	if err := m.addExpected(c); err != nil {
		return nil, err
	}
	var gossip []string
	for _, peer := range m.peers.Members() {
		if peer.Alive && peer.Address != "" {
			gossip = append(gossip, peer.Address)
		}
	}
	return json.Marshal(gossip)
}

// addExpected records that the node in c is about to join. While the record lasts, this node
// refuses to leave its cluster.
func (m *Manager) addExpected(c joinCheck) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	m.pruneExpected()
	switch {
	case m.departing:
		return errJoiningOther
	case len(m.expected) >= maxExpected:
		return transport.Refusef("too many nodes are joining; retry in a minute")
	}
	m.expected[c.ID] = expectedNode{name: c.Name, fromCluster: c.From, expiresAt: time.Now().Add(expectedTTL)}
	return nil
}
