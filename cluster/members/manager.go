package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/clock"
	"tocsin/cluster/consensus"
	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/peers"
	"tocsin/cluster/transport"
	"tocsin/fsm"
	"tocsin/fsm/command"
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
	// PendingOverlays returns the number of overlays that are not in the ledger yet.
	PendingOverlays func() int
	// IsOutvoted reports whether a member's state differs from the majority's.
	IsOutvoted func(model.NodeID) bool

	// Now returns the corrected wall clock. WallNow returns the machine's, which is used in file names.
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
	// enrollDelay grows with each failed attempt to get a certificate. Only seek uses it.
	enrollDelay time.Duration
	// changeMu is held while members are changed: one change at a time.
	changeMu consensus.ChanMutex
	// expected holds the nodes that are about to join this cluster. departing is set once this node
	// is committed to joining another. Both are guarded by turn.
	expected  map[model.NodeID]expectedNode
	departing bool

	mu            sync.Mutex      // guards the rest
	proposedID    model.ClusterID // see ownCluster; new at each start
	promise       promise
	via           string    // a member to join at, seen by gossip or not
	alone         bool      // may form a cluster alone
	lastRebalance time.Time // when it last transferred leadership to a node that is better suited
}

// New returns a Manager. Nothing runs before Run.
func New(opts Options) *Manager {
	return &Manager{
		opts: opts, self: opts.Self, log: opts.Logger, identity: opts.Identity, client: opts.Client,
		raft: opts.Raft, peers: opts.Peers, ca: opts.CA, enroller: opts.Enroller,
		discovery: discovery{peers: opts.Peers, ca: opts.CA, enroller: opts.Enroller, client: opts.Client},
		changeMu:  consensus.NewChanMutex(), expected: make(map[model.NodeID]expectedNode),
		proposedID: model.ClusterID(uuid.NewString()), via: opts.Join.Address, alone: opts.BootstrapAlone,
	}
}

// changeTimeout bounds a change that the leader makes by itself.
const changeTimeout = 5 * time.Second

// address is where others reach this node.
func (m *Manager) address() string { return m.peers.Address(m.self) }

// FindPeer returns the member with this ID or, if there is none, with this name. Errors:
// consensus.ErrUnknownPeer, ErrAmbiguous.
func (m *Manager) FindPeer(idOrName string) (model.NodeID, error) {
	var named []model.NodeID
	for _, p := range m.peers.ListPeers() {
		switch {
		case !p.Member() || idOrName == "":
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

// AddPeer adds a member at a Raft address, or changes a member's address. A new member has no vote
// until it has caught up. Errors: *consensus.NoQuorumError, consensus.ErrRefused.
func (m *Manager) AddPeer(ctx context.Context, id model.NodeID, raftAddress string) error {
	body, err := json.Marshal(joinRequest{ID: id, Address: raftAddress, Cluster: m.identity.Get().Cluster, Commands: m.commandVersionOf(id)})
	if err != nil {
		return err
	}
	_, err = m.raft.AskLeader(ctx, transport.KindJoin, body, m.handleJoin)
	return err
}

// commandVersionOf returns the command version of a node that is added by hand. The node cannot be asked
// before it is a member, so the version comes from gossip, or is assumed to be the cluster's.
func (m *Manager) commandVersionOf(id model.NodeID) uint32 {
	if peer, ok := m.peers.Member(id); ok && peer.Commands > 0 {
		return peer.Commands
	}
	return m.raft.CommandVersion()
}

// TransferLeadership makes another voter lead; to = "" leaves the choice to the
// leader. It returns when this node knows the new leader, and tries again where
// the old one is elected once more. Errors: *consensus.NoQuorumError, consensus.ErrUnknownPeer,
// consensus.ErrRefused.
func (m *Manager) TransferLeadership(ctx context.Context, to model.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	old, _ := m.raft.Leader()
	for {
		if cfg, up := m.raft.Configuration(); up && to != "" && !cfg.IsVoter(to) {
			return fmt.Errorf("transfer leadership to %s: %w", to, consensus.ErrUnknownPeer)
		}
		if _, err := m.raft.AskLeader(ctx, transport.KindTransfer, []byte(to), m.handleTransfer); err != nil {
			return err
		}
		for end := time.Now().Add(2 * m.opts.ElectionTimeout); time.Now().Before(end); {
			now, _ := m.raft.Leader()
			if now != "" && (to == "" && now != old || now == to) && m.peers.Quorum().Held {
				return nil
			}
			if !clock.Sleep(ctx, transferPollInterval) {
				return m.raft.NoQuorum(errors.New("leadership was handed over, but the new leader was not heard of yet"))
			}
		}
	}
}

// transferTimeout is the timeout of a leadership transfer; transferLook is how often its result is
// polled.
const (
	transferTimeout      = 5 * time.Second
	transferPollInterval = 20 * time.Millisecond
)

// Handle handles another node's requests about members. ok is false for all other requests.
func (m *Manager) Handle(ctx context.Context, kind uint8, body []byte) (response []byte, ok bool, err error) {
	handler := map[uint8]func(context.Context, *consensus.Term, []byte) ([]byte, error){
		transport.KindJoin: m.handleJoin, transport.KindTransfer: m.handleTransfer, transport.KindChangeMember: m.handleChange,
		transport.KindCheckJoin: m.handleJoinCheck,
	}[kind]
	switch t := m.raft.Term(); {
	case kind == transport.KindForm: // of a node that has the operator's certificate
		var f bootstrap.Proposal
		if json.Unmarshal(body, &f) != nil {
			return nil, true, transport.Refuse("malformed list of founders")
		}
		return nil, true, m.Promise(f)
	case kind == transport.KindWho:
		response, err = json.Marshal(m.Describe())
		return response, true, err
	case handler == nil:
		return nil, false, nil
	case t == nil:
		return nil, true, m.raft.NotLeader()
	default:
		response, err = handler(ctx, t, body)
		return response, true, err
	}
}

func (m *Manager) handleTransfer(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	if to := model.NodeID(body); to != m.self {
		return nil, t.Transfer(ctx, to)
	}
	return nil, nil // it leads already
}

// handleJoin adds a node, or changes its address. It is idempotent.
func (m *Manager) handleJoin(ctx context.Context, t *consensus.Term, body []byte) ([]byte, error) {
	var j joinRequest
	if err := json.Unmarshal(body, &j); err != nil || j.ID == "" || j.Address == "" {
		return nil, transport.Refuse("malformed request to join")
	}
	if own := m.identity.Get().Cluster; j.Cluster != "" && j.Cluster != own {
		return nil, transport.Refuse("this is cluster %s, not %s", own, j.Cluster)
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg := t.Configuration()
	if s, ok := cfg.Find(j.ID); ok {
		return nil, m.setAddress(ctx, t, s, j.Address)
	}
	if m.departing {
		return nil, errJoiningOther
	}
	if j.Member && m.ca.IsRemoved(j.ID) { // without TLS the port lets it in
		return nil, transport.Refuse("%v", ErrWasRemoved)
	}
	if err := m.checkCommandVersion(j); err != nil {
		return nil, err
	}
	if err := m.removeReplaced(ctx, t, cfg, j); err != nil {
		return nil, err
	}
	if err := m.ca.SetRemoved(ctx, t, j.ID, false); err != nil {
		return nil, err
	}
	m.identity.Update(func(to *datadir.Identity) { to.HasOthers = true })
	if err := m.identity.Save(); err != nil {
		return nil, &transport.Refusal{Verdict: transport.VerdictBusy, Text: err.Error()}
	}
	if err := m.ca.CloseIfComplete(ctx, len(t.Configuration().Servers)+1); err != nil {
		return nil, &transport.Refusal{Verdict: transport.VerdictBusy, Text: err.Error()}
	}
	err := t.Add(ctx, consensus.Server{ID: j.ID, Address: j.Address})
	if err == nil {
		delete(m.expected, j.ID)
		m.log.Info("node joins the cluster", "node", j.ID, "name", j.Name, "address", j.Address, "replaces", j.Replaces)
	}
	return nil, err
}

// checkCommandVersion refuses a node that is too old to apply the cluster's log.
func (m *Manager) checkCommandVersion(j joinRequest) error {
	if have := m.raft.CommandVersion(); j.Commands < have {
		return transport.Refuse("node %s knows commands up to version %d, and this cluster uses version %d: upgrade it first", j.ID, j.Commands, have)
	}
	return nil
}

// setAddress changes a member's address and leaves its vote alone.
func (m *Manager) setAddress(ctx context.Context, t *consensus.Term, s consensus.Server, to string) error {
	if s.Address == to {
		return nil
	}
	s.Address = to
	return t.Add(ctx, s)
}

// removeReplaced removes the members that j replaces: its own former ID, if it lost its log, and a dead
// member at its address. It never removes a live member. j must answer at the address, so that a false
// claim cannot remove a member that only restarts.
func (m *Manager) removeReplaced(ctx context.Context, t *consensus.Term, cfg consensus.Configuration, j joinRequest) error {
	for _, s := range cfg.Servers {
		if s.ID != j.Replaces && s.Address != j.Address {
			continue
		}
		peer, ok := m.peers.Member(s.ID)
		if s.ID == m.self || ok && peer.Alive && peer.Raft == s.Address && !m.peers.HasTakenAddress(ctx, j.ID, s.ID, s.Address) {
			return transport.Refuse("node %s is alive at %s", s.ID, s.Address)
		}
		if !m.peers.IsReachable(ctx, j.ID, j.Address) {
			return transport.Refuse("node %s is a member with this address, and the new one does not answer there", s.ID)
		}
		if t.Configuration().IsLastVoter(s.ID) {
			return transport.Refuse("node %s has the only vote", s.ID)
		}
		if err := m.remove(ctx, t, s.ID); err != nil {
			return err
		}
		m.log.Warn("removed a member whose place a new node takes", "node", s.ID, "address", s.Address, "new_node", j.ID)
	}
	return nil
}

func (m *Manager) remove(ctx context.Context, t *consensus.Term, id model.NodeID) error {
	if err := t.Remove(ctx, id); err != nil {
		return err
	}
	if id == m.self {
		return nil // not the leader any more; the next one notes it, see settleRemovals
	}
	if len(t.Configuration().Servers) == 1 {
		m.identity.Update(func(to *datadir.Identity) { to.HasOthers = false })
	}
	return m.recordRemoval(ctx, t, id)
}

// recordRemoval records a node's removal in the state.
func (m *Manager) recordRemoval(ctx context.Context, t *consensus.Term, id model.NodeID) error {
	if err := m.ca.SetRemoved(ctx, t, id, true); err != nil {
		return err
	}
	_, err := t.Propose(ctx, command.RemoveNode{ID: id})
	return err
}

// recordPendingRemovals records the removals that the previous leader could not, because it removed itself or
// failed midway. Otherwise those nodes would still be trusted.
func (m *Manager) recordPendingRemovals(ctx context.Context, t *consensus.Term) {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	cfg := t.Configuration()
	for node := range m.opts.Machine.View().Nodes() {
		if cfg.Has(node.ID) {
			continue
		}
		if err := m.recordRemoval(ctx, t, node.ID); err != nil {
			if ctx.Err() == nil {
				m.log.Warn("that a node was removed cannot be noted; the next leader tries again", "node", node.ID, "err", err)
			}
			return
		}
		m.log.Info("noted that a node was removed", "node", node.ID, "name", node.Name)
	}
}

var (
	// ErrAmbiguous says that several nodes have the name that was given.
	ErrAmbiguous = model.Errorf(model.ErrInvalid, "several nodes have that name; give an ID")
	// ErrNotMember says that this node is in no cluster.
	ErrNotMember = model.Errorf(model.ErrInvalid, "this node is no member of a cluster; to stop it, stop its service")
)
