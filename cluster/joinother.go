package cluster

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
//  1. While it still runs its own cluster, it enrols in the other one and asks that leader whether
//     it would add the node. A refusal changes nothing.
//  2. It writes datadir.JoinFile, which commits it to the join.
//  3. Its owner closes it, calls datadir.Folder.ResumeJoin, and opens it with Options.Join. From
//     there on it joins like any new node.

const (
	// prepareTime is the timeout of step 1.
	prepareTime = 15 * time.Second
	// expectTime is how long a leader waits for a node that passed step 1. Meanwhile the leader does
	// not join another cluster itself.
	expectTime = time.Minute
	// maxExpected bounds the nodes that a leader waits for.
	maxExpected = 64
)

var (
	// ErrClusteringOff reports that a node has no cluster port.
	ErrClusteringOff = model.Errorf(model.ErrInvalid, "clustering is disabled on this node; restart it without the empty --cluster.listen-address")

	errJoiningOther = transport.Refuse("that node is joining another cluster itself; join a member of that cluster instead")
)

// joinCheck is the body of transport.KindCheckJoin. The response is a JSON array of the members'
// gossip addresses.
type joinCheck struct {
	joinRequest
	// From is the cluster that the node will leave, Label its --cluster.label.
	From  model.ClusterID `json:"from"`
	Label string          `json:"label,omitempty"`
}

// expectedNode is a node that passed the check and is about to join.
type expectedNode struct {
	name  string
	from  model.ClusterID
	until time.Time
}

// IsAlone reports whether this node is the only member of its cluster, or is about to bootstrap
// such a cluster.
func (ms *membership) IsAlone() bool {
	cfg, _ := ms.raft.Configuration()
	if len(cfg.Servers) == 0 {
		return !ms.identity.Get().Member && ms.bootstrapsAlone()
	}
	return len(cfg.Servers) == 1 && cfg.Has(ms.self)
}

// PrepareJoin commits this node, the only member of its cluster, to joining the cluster of the node
// at r.Address. After it succeeds the node keeps working but adds no members, and the caller must
// restart it. After an error the node is unchanged. Calls must not overlap.
//
// Errors: ErrClusteringOff, ErrJoinSelf, ErrIsMemberOf, consensus.ErrRefused with the reason, those of package
// pki and of the disk.
func (n *Node) PrepareJoin(ctx context.Context, r model.JoinRequest) (datadir.Join, error) {
	token, err := parseJoinToken(r.Token)
	switch {
	case err != nil:
		return datadir.Join{}, err
	case n.opts.GossipBind == "":
		return datadir.Join{}, ErrClusteringOff
	case n.Peers.IsOwnAddress(r.Address):
		return datadir.Join{}, ErrJoinSelf
	case !n.Members.IsAlone():
		return datadir.Join{}, ErrIsMemberOf
	}
	ctx, cancel := context.WithTimeout(ctx, prepareTime)
	defer cancel()
	select {
	case <-n.ready:
	case <-ctx.Done():
		return datadir.Join{}, n.Members.raft.NoQuorum(ctx.Err())
	}
	j := datadir.Join{
		Phase: datadir.JoinAdmitted, Address: r.Address, ImportToken: r.ImportToken,
		KeptIn: "before-join-" + n.opts.Now().UTC().Format("20060102T150405.000Z"),
	}
	if j.Node, err = n.Members.nextID(); err != nil {
		return datadir.Join{}, err
	}
	target, err := n.applyTo(ctx, &j, token)
	switch {
	case errors.Is(err, enroll.ErrSelf):
		return datadir.Join{}, fmt.Errorf("%w (if that is another machine, its data directory is a copy of this node's: empty one of the two)", ErrJoinSelf)
	case errors.Is(err, enroll.ErrOwnCluster):
		return datadir.Join{}, fmt.Errorf("%w at %s: %w, but is not a member; see `tocsin help recover`", consensus.ErrRefused, r.Address, err)
	case err != nil:
		return datadir.Join{}, fmt.Errorf("%w; this node is unchanged", explainEnrol(r.Address, err))
	}
	return j, n.Members.commitJoin(j, target)
}

// nextID returns the ID under which this node joins another cluster. Retries use the same ID,
// because a single-use join token and an admitted address are bound to the first ID that uses them.
func (ms *membership) nextID() (model.NodeID, error) {
	ms.identity.Change(func(to *datadir.Identity) {
		if to.Next == "" {
			to.Next = datadir.NewNodeID()
		}
	})
	return ms.identity.Get().Next, ms.identity.Save()
}

// applyTo enrols in the cluster at j.Address and asks its leader whether it would add this node. It
// completes j and returns the cluster's ID.
func (n *Node) applyTo(ctx context.Context, j *datadir.Join, token *pki.Token) (model.ClusterID, error) {
	trust, credentials, err := n.CA.EnrolElsewhere(ctx, j.Address, token, j.Node)
	if err != nil {
		return "", err
	}
	j.Credentials = credentials
	client := n.guestClient(j.Node, trust)
	defer client.Close()
	who, err := askWho(ctx, client, j.Address)
	own := n.Members.identity.Get().Cluster
	switch {
	case err != nil:
		return "", err
	case who.ID == n.Members.self:
		return "", enroll.ErrSelf
	case who.Cluster == own:
		return "", enroll.ErrOwnCluster
	case who.Cluster == "":
		return "", errors.New("the node there is not a member of a cluster")
	}
	body, err := json.Marshal(joinCheck{
		joinRequest: joinRequest{ID: j.Node, Name: n.opts.Name, Address: n.Members.address(), Commands: n.opts.Machine.Knows()},
		From:        own, Label: n.opts.ClusterLabel,
	})
	if err != nil {
		return "", err
	}
	if who.Address == n.Members.address() {
		return "", pki.WithAdvice(fmt.Errorf("both nodes advertise the address %s", who.Address), adviseAddress)
	}
	// Use the advertised address, as this node will once it is a member.
	response, err := client.Call(ctx, who.Address, transport.KindCheckJoin, body)
	refusal, refused := errors.AsType[*transport.Refusal](err)
	switch {
	case err != nil && !refused:
		return "", pki.WithAdvice(fmt.Errorf("the node there advertises %s: %w", who.Address, err), adviseAddress)
	case refused && refusal.Verdict == transport.VerdictNotLeader && refusal.Text == "":
		return "", errors.New("the cluster has no leader; start its missing members")
	case refused && refusal.Verdict == transport.VerdictNotLeader:
		response, err = client.Call(ctx, refusal.Text, transport.KindCheckJoin, body)
	}
	if err != nil {
		return "", err
	}
	return who.Cluster, json.Unmarshal(response, &j.Gossip)
}

const adviseAddress = "open the cluster port in the firewall, or restart the node with --cluster.advertise-address=IP:PORT"

// guestClient returns a client that introduces itself as the node id, which has no cluster yet.
func (n *Node) guestClient(id model.NodeID, trust *pki.Trust) *transport.Client {
	dialer := transport.Dialer{Dial: n.opts.Transports.Dial, Timeout: dialTime}
	if trust != nil {
		dialer.TLS = trust.Client
	}
	port := transport.NewPort(transport.PortOptions{
		Dialer: dialer, Trust: trust, Refusals: &pki.Refusals{Logger: n.Members.log}, Now: n.Now, Logger: n.Members.log,
		Self:  func() transport.Hello { return transport.Hello{Node: id, Name: n.opts.Name} },
		Check: func(transport.Hello, string, bool) (string, error) { return "", nil },
	})
	return &transport.Client{Dial: port.DialRPC}
}

func askWho(ctx context.Context, client *transport.Client, address string) (who bootstrap.Node, err error) {
	b, err := client.Call(ctx, address, transport.KindWho, nil)
	if err != nil {
		return who, err
	}
	return who, json.Unmarshal(b, &who)
}

// commitJoin writes j, unless another node has joined this one meanwhile or is about to.
func (ms *membership) commitJoin(j datadir.Join, target model.ClusterID) error {
	ms.turn.Lock()
	defer ms.turn.Unlock()
	if !ms.IsAlone() {
		return ErrIsMemberOf
	}
	ms.forgetExpected()
	for _, e := range ms.expected {
		// If two nodes join each other, each expects the other. The greater cluster ID moves.
		if e.from != target || ms.identity.Get().Cluster < target {
			return fmt.Errorf("%w: node %s is joining this node's cluster; if that join has failed, retry in a minute", consensus.ErrRefused, e.name)
		}
	}
	if err := j.Save(ms.opts.DataDir); err != nil {
		_ = os.Remove(filepath.Join(ms.opts.DataDir, datadir.JoinFile)) // only the final sync may have failed
		return fmt.Errorf("record the join: %w", err)
	}
	ms.departing = true
	// If the old data directory is ever restored, it must not join under the same ID again.
	ms.identity.Change(func(to *datadir.Identity) { to.Next = "" })
	return nil
}

// forgetExpected drops the nodes that did not join in time. The caller must hold ms.turn.
func (ms *membership) forgetExpected() {
	for id, e := range ms.expected {
		if time.Now().After(e.until) {
			delete(ms.expected, id)
		}
	}
}

// takeJoinCheck reports whether takeJoin would add a node, without adding it.
func (ms *membership) takeJoinCheck(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	var c joinCheck
	if err := json.Unmarshal(body, &c); err != nil || c.ID == "" || c.Address == "" {
		return nil, transport.Refuse("malformed request to join")
	}
	if c.Label != ms.opts.ClusterLabel {
		return nil, transport.Refuse("the cluster has --cluster.label=%q, and the joining node has %q", ms.opts.ClusterLabel, c.Label)
	}
	if err := ms.checkCommands(c.joinRequest); err != nil {
		return nil, err
	}
	if err := ms.ca.Reach(ctx, c.Address); err != nil {
		return nil, transport.Refuse("the leader cannot reach the joining node at %s: %v; %s", c.Address, err, adviseAddress)
	}
	for _, s := range t.Configuration().Servers {
		switch {
		case s.ID == c.ID:
			return nil, transport.Refuse("node %s is a member already; remove it with `tocsin raft remove-peer`", c.ID)
		case s.Address == c.Address && (s.ID == ms.self || ms.peers.Answers(ctx, s.ID, s.Address)):
			return nil, transport.Refuse("member %s is alive at the joining node's address %s", s.ID, s.Address)
		}
	}
	if err := ms.expect(c); err != nil {
		return nil, err
	}
	var gossip []string
	for _, m := range ms.peers.Members() {
		if m.Alive && m.Address != "" {
			gossip = append(gossip, m.Address)
		}
	}
	return json.Marshal(gossip)
}

// expect keeps this node in its cluster until the node of c has joined.
func (ms *membership) expect(c joinCheck) error {
	ms.turn.Lock()
	defer ms.turn.Unlock()
	ms.forgetExpected()
	switch {
	case ms.departing:
		return errJoiningOther
	case len(ms.expected) >= maxExpected:
		return transport.Refuse("too many nodes are joining; retry in a minute")
	}
	ms.expected[c.ID] = expectedNode{name: c.Name, from: c.From, until: time.Now().Add(expectTime)}
	return nil
}
