package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Examination is another member's health report, or the error of asking for it.
type Examination struct {
	ID   model.NodeID
	Name string
	// Removed: it is no member any more, and still runs.
	Removed bool
	// Body is what its Options.Examine gave.
	Body []byte
	Err  error
}

// errNoAddress says that a member's address is not known.
var errNoAddress = errors.New("it is not known where it is")

// Examine asks all other members for their health, including those that gossip does not see, and waits
// until ctx ends at most. body is passed to their Options.Examine. The results are ordered by name.
func (n *Node) Examine(ctx context.Context, body []byte) []Examination {
	var (
		mu  sync.Mutex // guards out
		out []Examination
		wg  sync.WaitGroup
	)
	for _, p := range n.Peers.ListPeers() {
		if p.Self || !p.Member() && !p.Alive || n.Peers.IsOtherIncarnation(p.ID) {
			continue // a node of another generation would refuse; Status reports it
		}
		wg.Go(func() {
			x := Examination{ID: p.ID, Name: p.Name, Removed: !p.Member() && n.CA.IsRemoved(p.ID), Err: errNoAddress}
			if p.Raft != "" {
				x.Body, x.Err = n.client.Call(ctx, p.Raft, transport.KindExamine, body)
			}
			mu.Lock()
			defer mu.Unlock()
			out = append(out, x)
		})
	}
	wg.Wait()
	slices.SortFunc(out, func(a, b Examination) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}

// handleExamine answers another node's Examine.
func (n *Node) handleExamine(ctx context.Context, body []byte) ([]byte, error) {
	if n.opts.Examine == nil {
		return nil, transport.Refuse("this node does not tell how it is")
	}
	return n.opts.Examine(ctx, body)
}

// ProbeResult holds the results of probing another node; nil means reachable. GossipTCP is probed only if it
// differs from Raft's address.
type ProbeResult struct {
	Peer                          model.Peer
	RaftTCP, GossipTCP, GossipUDP error
}

// probeTimeout is the timeout of the probes. One of probePings pings must be answered.
const (
	probeTimeout = 3 * time.Second
	probePings   = 3
)

// errNoPong says that no ping over udp was answered.
var errNoPong = errors.New("no answer to a ping")

// ProbePeers probes all other members, with a TCP connection and with gossip's pings.
func (n *Node) ProbePeers(ctx context.Context) []ProbeResult {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var out []ProbeResult
	for _, p := range n.Peers.ListPeers() {
		if !p.Self && (p.Member() || p.Alive) && !n.Peers.IsOtherIncarnation(p.ID) {
			out = append(out, ProbeResult{Peer: p})
		}
	}
	var wg sync.WaitGroup
	for i := range out {
		r := &out[i]
		wg.Go(func() { r.RaftTCP = probeTCP(ctx, r.Peer.Raft) })
		if n.Peers.Gossip() == nil {
			continue
		}
		if r.Peer.Gossip != r.Peer.Raft {
			wg.Go(func() { r.GossipTCP = probeTCP(ctx, r.Peer.Gossip) })
		}
		wg.Go(func() {
			if !n.Peers.Gossip().Pings(r.Peer.ID, probePings) {
				r.GossipUDP = errNoPong
			}
		})
	}
	wg.Wait()
	return out
}

// probeTCP connects and hangs up.
func probeTCP(ctx context.Context, address string) error {
	if address == "" {
		return errNoAddress
	}
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return c.Close()
}

// Objection is a voter's refusal in AskVoters.
type Objection struct {
	Node model.NodeID
	Name string
	Text string
}

// askTimeout is the timeout of AskVoters.
const askTimeout = 5 * time.Second

// AskVoters passes body to Options.Question of every other live voter, and returns the objections,
// ordered by name. A voter that does not answer has none, because a dead node must not block a change.
func (n *Node) AskVoters(ctx context.Context, body []byte) []Objection {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	voters := n.Raft.Voters()
	var (
		mu  sync.Mutex // guards out
		out []Objection
		wg  sync.WaitGroup
	)
	for _, m := range n.Peers.Members() {
		if !m.Alive || m.Self || m.Raft == "" || !slices.Contains(voters, m.ID) {
			continue
		}
		wg.Go(func() {
			_, err := n.client.Call(ctx, m.Raft, transport.KindQuestion, body)
			var refusal *transport.Refusal
			switch {
			case errors.As(err, &refusal):
				mu.Lock()
				defer mu.Unlock()
				out = append(out, Objection{Node: m.ID, Name: m.Name, Text: refusal.Text})
			case err != nil:
				n.log.Warn("a voter could not be asked", "node", m.Name, "err", err)
			}
		})
	}
	wg.Wait()
	slices.SortFunc(out, func(a, b Objection) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// handleQuestion answers another node's AskVoters.
func (n *Node) handleQuestion(ctx context.Context, body []byte) error {
	if n.opts.Question == nil {
		return nil
	}
	if err := n.opts.Question(ctx, body); err != nil {
		return transport.Refuse("%v", err)
	}
	return nil
}
