package members

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/peers"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Options configure a Manager. Fields that also exist in cluster.Options have the same meaning.
type Options struct {
	Self            model.NodeID
	Name            string
	Version         string
	DataDir         string
	ClusterLabel    string
	BootstrapExpect int
	Join            datadir.Join
	// HasPeers is set if the node was started with --cluster.peer.
	HasPeers bool
	// ConfiguredPeers holds the values of --cluster.peer.
	ConfiguredPeers []string
	AutoRecover     bool
	// BootstrapAlone makes the node bootstrap a single-node cluster even if it has peers.
	BootstrapAlone bool
	// ElectionTimeout is Raft's election timeout.
	ElectionTimeout time.Duration

	Machine  *fsm.Machine
	Identity *datadir.IdentityStore
	Files    consensus.Files
	Dialer   transport.Dialer
	Port     *transport.Port
	Client   *transport.Client
	Raft     *consensus.Raft
	Peers    *peers.Peers
	CA       *enroll.CA
	Enroller *enroll.Client

	// Ready is closed when the node has caught up with its cluster.
	Ready <-chan struct{}
	// PendingOverlays returns the number of overlays that have yet to be merged into the ledger.
	PendingOverlays func() int
	// IsOutvoted reports whether a member's state differs from the majority's.
	IsOutvoted func(model.NodeID) bool

	// Now returns the corrected wall clock. WallNow returns the machine's uncorrected clock, which
	// is used in file names.
	Now, WallNow func() time.Time
	Logger       *slog.Logger
}

// Manager makes this node a member of a cluster and, while the node leads, changes the cluster's
// members. It is safe for concurrent use.
type Manager struct {
	opts     Options
	self     model.NodeID
	log      *slog.Logger
	identity *datadir.IdentityStore
	client   *transport.Client
	raft     *consensus.Raft
	peers    *peers.Peers
	ca       *enroll.CA
	enroller *enroll.Client

	waiting   waitState
	discovery discovery
	// enrollDelay grows with each failed attempt to enroll. Only the goroutine of Run uses it.
	enrollDelay time.Duration
	// changeMu serializes membership changes.
	changeMu consensus.ChanMutex
	// expected holds the nodes that are about to join this cluster. departing is set once this node
	// is committed to joining another cluster. Both are guarded by changeMu.
	expected  map[model.NodeID]expectedNode
	departing bool

	mu              sync.Mutex      // guards the fields below
	proposedID      model.ClusterID // the cluster ID that this node would bootstrap; new at each start
	promise         promise
	joinAddress     string    // address of a member to join through, even if gossip does not know it
	bootstrapsAlone bool      // whether to bootstrap a single-node cluster despite peers
	lastRebalance   time.Time // last leadership transfer by the autopilot, in any term
}

// New returns a Manager. Nothing runs before Run.
func New(opts Options) *Manager {
	return &Manager{
		opts: opts, self: opts.Self, log: opts.Logger, identity: opts.Identity, client: opts.Client,
		raft: opts.Raft, peers: opts.Peers, ca: opts.CA, enroller: opts.Enroller,
		discovery: discovery{peers: opts.Peers, ca: opts.CA, enroller: opts.Enroller, client: opts.Client},
		changeMu:  consensus.NewChanMutex(), expected: make(map[model.NodeID]expectedNode),
		proposedID: model.ClusterID(uuid.NewString()), joinAddress: opts.Join.Address, bootstrapsAlone: opts.BootstrapAlone,
	}
}

// address returns this node's advertised Raft address.
func (m *Manager) address() string { return m.peers.Address(m.self) }

// FindPeer returns the ID of the member with the given ID or, failing that, the given name. It
// returns consensus.ErrUnknownPeer if no member matches, and ErrAmbiguous if several have the name.
func (m *Manager) FindPeer(idOrName string) (model.NodeID, error) {
	var named []model.NodeID
	for _, p := range m.peers.ListPeers() {
		switch {
		case !p.IsMember() || idOrName == "":
		case string(p.ID) == idOrName:
			return p.ID, nil
		case p.Name == idOrName:
			named = append(named, p.ID)
		}
	}
	switch len(named) {
	case 0:
		return "", fmt.Errorf("node %q: %w", idOrName, consensus.ErrUnknownPeer)
	case 1:
		return named[0], nil
	default:
		return "", fmt.Errorf("%w: nodes %v are all named %q", ErrAmbiguous, named, idOrName)
	}
}

// Handle serves the RPCs about membership. ok is false for any other kind of request.
func (m *Manager) Handle(ctx context.Context, kind uint8, body []byte) (response []byte, ok bool, err error) {
	handler := map[uint8]func(context.Context, *consensus.Term, []byte) ([]byte, error){
		transport.KindJoin: m.handleJoin, transport.KindTransfer: m.handleTransfer, transport.KindRemove: m.handleRemove,
		transport.KindCheckJoin: m.handleJoinCheck,
	}[kind]
	switch t := m.raft.Term(); {
	case kind == transport.KindBootstrap: // sent instead of an invitation if the CA is disabled
		var proposal bootstrap.Proposal
		if json.Unmarshal(body, &proposal) != nil {
			return nil, true, transport.Refusef("malformed bootstrap proposal")
		}
		return nil, true, m.Promise(proposal)
	case kind == transport.KindIdentify:
		response, err = json.Marshal(m.Describe())
		return response, true, err
	case handler == nil:
		return nil, false, nil
	case t == nil:
		return nil, true, m.raft.NotLeaderError()
	default:
		response, err = handler(ctx, t, body)
		return response, true, err
	}
}

var (
	// ErrAmbiguous means that several members have the given name.
	ErrAmbiguous = model.Errorf(model.ErrInvalid, "ambiguous node name; use the node ID")
	// ErrNotMember means that this node does not belong to a cluster.
	ErrNotMember = model.Errorf(model.ErrInvalid, "this node is not a member of a cluster; to stop it, stop its service")
)

// nameAndID formats a node for messages, as "node NAME (ID)" or "node ID".
func (m *Manager) nameAndID(id model.NodeID) string {
	if name := m.peers.NameOf(id); name != "" && name != string(id) {
		return fmt.Sprintf("node %s (%s)", name, id)
	}
	return fmt.Sprintf("node %s", id)
}
