package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// The errors of JoinAt.
var (
	// ErrJoinSelf says that a node was asked to join its own address.
	ErrJoinSelf = model.Errorf(model.ErrInvalid, "that is this node's own address; name another node's port between nodes")
	// ErrIsMemberOf says that a node shares its cluster with other nodes.
	ErrIsMemberOf = model.Errorf(model.ErrInvalid, "this node is a member of a cluster with other nodes; to move it, run `tocsin leave` and start it with an empty data folder")
	// ErrWasRemoved says that the node was removed from its cluster.
	ErrWasRemoved = model.Errorf(model.ErrInvalid, "this node was removed from its cluster; stop it and start it with an empty data folder")
)

// JoinAt joins the cluster of the node at address, and returns what it did once this node is a member.
// The only member of a cluster uses PrepareJoin instead.
// A member whose certificate is no longer trusted gets a new one. The call may be repeated. text is a
// join token, or empty if none is needed. Errors: ErrJoinSelf, ErrIsMemberOf, ErrWasRemoved,
// consensus.ErrRefused with the other node's reason, and those of package pki.
func (ms *membership) JoinAt(ctx context.Context, address, text string) (string, error) {
	token, err := parseJoinToken(text)
	if err != nil {
		return "", err
	}
	if ms.peers.IsOwnAddress(address) {
		return "", ErrJoinSelf
	}
	if ms.identity.Get().Member {
		return ms.renewAt(ctx, address, token)
	}
	if !ms.ca.IsOff() {
		if err := ms.ca.Enrol(ctx, address, token); err != nil {
			return "", explainEnrol(address, err)
		}
	}
	ms.joinVia(address)
	for !ms.raft.IsMember() {
		if !clock.Sleep(ctx, consensus.QuorumInterval/2) {
			return "", fmt.Errorf("%w: this node has its certificate, but is no member yet: it waits for %s", consensus.ErrRefused, ms.waitingFor().on)
		}
	}
	return fmt.Sprintf("this node is a member of cluster %s now", ms.ca.Cluster()), nil
}

// parseJoinToken returns nil for an empty text.
func parseJoinToken(text string) (*pki.Token, error) {
	if text == "" {
		return nil, nil
	}
	t, err := pki.ParseToken(text)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, pki.Next(err))
	}
	return &t, nil
}

// renewAt is JoinAt of a node that is or was a member.
func (ms *membership) renewAt(ctx context.Context, address string, token *pki.Token) (string, error) {
	known := false
	for _, p := range ms.peers.ListPeers() {
		known = known || p.Raft == address
	}
	if !known { // the address may be a host name; only nodes of this cluster answer
		asking, cancel := context.WithTimeout(ctx, joinTime)
		who, err := askWho(asking, ms.client, address)
		cancel()
		if who.ID == ms.self {
			return "", ErrJoinSelf
		}
		cfg, _ := ms.raft.Configuration()
		known = err == nil && cfg.Has(who.ID)
	}
	switch {
	case !ms.raft.IsMember():
		return "", ErrWasRemoved
	case known && ms.raft.HasQuorum():
		return fmt.Sprintf("nothing to do: this node is a member of cluster %s already", ms.identity.Get().Cluster), nil
	case ms.ca.IsOff() || token == nil:
		return "", fmt.Errorf("%w (%s)", ErrIsMemberOf, ms.identity.Get().Cluster)
	}
	err := ms.ca.Enrol(ctx, address, token)
	if errors.Is(err, transport.ErrOtherCluster) {
		return "", fmt.Errorf("%w: %w", ErrIsMemberOf, err)
	}
	if err != nil {
		return "", explainEnrol(address, err)
	}
	return fmt.Sprintf("this node is a member of cluster %s already, and has a new certificate now", ms.identity.Get().Cluster), nil
}

func explainEnrol(address string, err error) error {
	return fmt.Errorf("%w at %s: %s", consensus.ErrRefused, address, transport.WithNext(err))
}

var (
	// ErrAdmitAddress says that an address cannot be admitted.
	ErrAdmitAddress = model.Errorf(model.ErrInvalid, "name a member, or the address of a new node as IP:port, as it tells it to others (--cluster.advertise-address)")
	// ErrClusterInSight says that there is a cluster already.
	ErrClusterInSight = model.Errorf(model.ErrInvalid, "this node has no cluster, and one of its peers has")
)

// Admit lets the node at an address join within the next hour, and returns what it did. A node without
// a cluster founds one first, because nodes that share no secret cannot found one together. Given a
// member's ID or name, Admit confirms that member instead. Errors: ErrAdmitAddress, ErrClusterInSight,
// ErrAmbiguous, *consensus.NoQuorumError, and those of enroll.CA.AdmitAddress.
func (ms *membership) Admit(ctx context.Context, who model.Actor, address string) (string, error) {
	if !ms.isEmpty() {
		if err := ms.raft.CatchUp(ctx); err != nil {
			return "", err
		}
	}
	if _, err := netip.ParseAddrPort(address); err != nil {
		id, err := ms.FindPeer(address)
		if errors.Is(err, consensus.ErrUnknownPeer) {
			return "", fmt.Errorf("%w, not %.64q", ErrAdmitAddress, address)
		}
		if err != nil {
			return "", err
		}
		return ms.ca.Recognise(ctx, who, id, address)
	}
	founded, err := ms.foundAlone(ctx)
	if err != nil {
		return "", err
	}
	did, err := ms.ca.AdmitAddress(ctx, who, address)
	return founded + did, err
}

// foundAlone founds a cluster of one, unless this node or a peer has a cluster.
func (ms *membership) foundAlone(ctx context.Context) (did string, err error) {
	if !ms.isEmpty() {
		return "", nil
	}
	if step := ms.foundingView().Next(); len(step.Join) > 0 {
		return "", fmt.Errorf("%w: %s has one; admit this node there", ErrClusterInSight, step.Join[0].At)
	}
	ms.mu.Lock()
	ms.lone = true
	ms.mu.Unlock()
	own := ms.ownCluster()
	ms.identity.Change(func(to *datadir.Identity) { to.Founding = own })
	for !ms.ca.IsFounded() {
		if !clock.Sleep(ctx, consensus.QuorumInterval) {
			return "", ms.raft.NoQuorum(ctx.Err())
		}
	}
	return "this node has founded a cluster; ", nil
}

// finishTime is how long a leaving node may take to finish its notifications: the lifetime of a claim.
const finishTime = 10 * time.Second

// MayLeave returns an error if this node cannot leave its cluster now. force allows it even if the
// others lose their quorum. Errors: ErrNotMember, consensus.ErrRefused with the reason and what to do.
func (ms *membership) MayLeave(force bool) error {
	cfg, _ := ms.raft.Configuration()
	self, _ := cfg.Find(ms.self)
	switch {
	case !ms.raft.IsMember() || ms.WasRemoved():
		return ErrNotMember
	case cfg.IsLastVoter(ms.self):
		return fmt.Errorf("%w: this node has the only vote: without it there would be no cluster left. "+
			"To end the cluster, stop the node; to move it, let another node join first", consensus.ErrRefused)
	case !ms.raft.HasQuorum():
		_, missing := ms.voters(cfg, ms.self)
		return fmt.Errorf("%w: without a quorum no node can leave. Bring back %s first; "+
			"if they are gone for good, see `tocsin help recover`", consensus.ErrRefused, strings.Join(missing, " or "))
	}
	var refusal *transport.Refusal
	if errors.As(ms.checkQuorumWithout(cfg, self, force, "removing"), &refusal) {
		return fmt.Errorf("%w: %s", consensus.ErrRefused, refusal.Text)
	}
	return nil
}

// Leave removes this node from its cluster and returns what it did. It first finishes its
// notifications and hands over leadership, so that no receiver is notified twice. On an error the node
// stays a member. Errors: those of MayLeave, *consensus.NoQuorumError.
func (ms *membership) Leave(ctx context.Context, force bool) (did string, err error) {
	if err := ms.MayLeave(force); err != nil {
		return "", err
	}
	ms.peers.SetDraining(true)
	defer func() {
		if err != nil {
			ms.peers.SetDraining(false)
		}
	}()
	ms.finish(ctx)
	if ms.raft.Leads() {
		if err := ms.TransferLeadership(ctx, ""); err != nil {
			return "", fmt.Errorf("have another node lead: %w", err)
		}
	}
	return ms.ChangeMember(ctx, MemberChange{Op: OpRemove, Node: ms.self, Force: force})
}

// finish waits until this node has no claim any more, and nothing to merge.
func (ms *membership) finish(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, finishTime)
	defer cancel()
	for (isSending(ms.opts.Machine.View(), ms.self) || ms.offline.Pending() > 0) && clock.Sleep(ctx, consensus.QuorumInterval) {
	}
}

// isSending reports whether a node has a claim.
func isSending(v *fsm.View, id model.NodeID) bool {
	for e := range v.Claims() {
		if e.Claim != nil && e.Claim.Node == id {
			return true
		}
	}
	return false
}
