package transport

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

const (
	helloTimeout         = 5 * time.Second
	maxOtherClusterNodes = 256 // limits how many such nodes are logged
	maxHelloBytes        = 4 << 10
)

// Hello identifies a node at the start of a connection. The dialing node sends one, and the
// accepting node responds with its own, which may be a refusal. It is encoded as JSON so that newer
// versions can add fields.
type Hello struct {
	Node    model.NodeID    `json:"node"`
	Cluster model.ClusterID `json:"cluster,omitempty"` // empty until known
	Name    string          `json:"name,omitempty"`
	// Bootstrap is the cluster that this node has agreed to bootstrap, if it has no cluster yet.
	Bootstrap model.ClusterID `json:"founding,omitempty"`
	Refused   bool            `json:"refused,omitempty"`
	// Removed is set if the peer is refused because it was removed from the cluster.
	Removed bool `json:"removed,omitempty"`
	// Reason is a human-readable explanation of a refusal.
	Reason string `json:"why,omitempty"`
}

// isOtherCluster reports whether both nodes know their cluster and the clusters differ.
func (h Hello) isOtherCluster(peer Hello) bool {
	return h.Cluster != "" && peer.Cluster != "" && h.Cluster != peer.Cluster
}

// hasOtherBootstrap reports whether the peer has no cluster yet, but has agreed to bootstrap a
// different cluster than h's. This matters because the node that started an abandoned bootstrap
// still has it in its log, and can revive it. Nodes that have since joined another attempt must not
// vote in the revived one.
func (h Hello) hasOtherBootstrap(peer Hello) bool {
	local := cmp.Or(h.Cluster, h.Bootstrap)
	return peer.Cluster == "" && peer.Bootstrap != "" && local != "" && peer.Bootstrap != local
}

func writeHello(w io.Writer, h Hello) error {
	body, err := json.Marshal(h)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

func readHello(r io.Reader) (Hello, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return Hello{}, err
	}
	n := binary.BigEndian.Uint16(head[:])
	if n > maxHelloBytes {
		return Hello{}, errors.New("hello too long")
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return Hello{}, err
	}
	var h Hello
	err := json.Unmarshal(body, &h)
	return h, err
}

const msgRefusedIncoming = "Refused incoming cluster connection"

// greet runs the dialing side of the hello exchange and returns the peer's hello. It gives up after
// helloTimeout or when ctx is canceled.
func (p *Port) greet(ctx context.Context, c net.Conn, alertsOnly bool) (Hello, error) {
	deadline := time.Now().Add(helloTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := c.SetDeadline(deadline); err != nil {
		return Hello{}, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	remote, err := p.exchangeHellos(c, alertsOnly)
	if !stop() {
		return Hello{}, errors.Join(context.Cause(ctx), err)
	}
	if err != nil {
		return Hello{}, err
	}
	return remote, c.SetDeadline(time.Time{})
}

// exchangeHellos sends this node's hello and validates the response.
func (p *Port) exchangeHellos(c net.Conn, alertsOnly bool) (Hello, error) {
	if err := p.opts.Trust.Verify(TLSState(c)); err != nil {
		return Hello{}, p.refuse(c, "Refused outgoing cluster connection", err)
	}
	local := p.opts.Self()
	if err := writeHello(c, local); err != nil {
		return Hello{}, fmt.Errorf("write hello: %w", err)
	}
	remote, err := readHello(c)
	if err != nil {
		return Hello{}, fmt.Errorf("read hello: %w", err)
	}
	if remote.Refused && remote.Reason != "" {
		return Hello{}, p.handleRefusal(remote, c.RemoteAddr())
	}
	if err := p.checkRemoved(remote.Node, alertsOnly); err != nil {
		return Hello{}, err
	}
	if remote.Refused || remote.isOtherCluster(local) {
		return Hello{}, p.otherClusterError(remote, c.RemoteAddr())
	}
	if !alertsOnly {
		p.reportedRemoved.Store(false)
	}
	return remote, nil
}

// acceptHello runs the accepting side of the hello exchange and returns the identified connection.
func (p *Port) acceptHello(c net.Conn, protocol string) (net.Conn, error) {
	if err := c.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil, err
	}
	alertsOnly := protocol == ProtocolExchange
	if err := p.opts.Trust.Verify(TLSState(c)); err != nil {
		return nil, p.refuse(c, msgRefusedIncoming, err)
	}
	remote, err := readHello(c)
	if err != nil {
		return nil, fmt.Errorf("read hello: %w", err)
	}
	if remote.Refused {
		return nil, p.handleRefusal(remote, c.RemoteAddr())
	}
	if err := p.checkRemoved(remote.Node, alertsOnly); err != nil {
		return nil, p.refuse(c, msgRefusedIncoming, err)
	}
	local := p.opts.Self()
	local.Refused = local.isOtherCluster(remote) || protocol == ProtocolRaft && local.hasOtherBootstrap(remote)
	if err := writeHello(c, local); err != nil {
		return nil, fmt.Errorf("write hello: %w", err)
	}
	if local.Refused {
		return nil, p.otherClusterError(remote, c.RemoteAddr())
	}
	return p.conns.add(c, remote.Node, alertsOnly), c.SetDeadline(time.Time{})
}

// checkRemoved returns an error if the node was removed from the cluster. If alertsOnly is set, a
// removed node is accepted, so that it can hand its alerts to the remaining nodes.
func (p *Port) checkRemoved(id model.NodeID, alertsOnly bool) error {
	if _, removed := p.opts.Removed()[id]; removed && !alertsOnly {
		return fmt.Errorf("%w: %s", nodeauth.ErrRemoved, id)
	}
	return nil
}

// refuse logs msg, sends the reason to the peer, and returns the reason.
func (p *Port) refuse(c net.Conn, msg string, reason error) error {
	// These two errors are routine while a node is joining.
	if !errors.Is(reason, nodeauth.ErrProvisional) && !errors.Is(reason, nodeauth.ErrNotEnrolled) {
		p.opts.Refusals.Log(msg, c.RemoteAddr(), reason)
	}
	local := p.opts.Self()
	local.Refused = true
	local.Removed = errors.Is(reason, nodeauth.ErrRemoved)
	local.Reason = WithHint(reason)
	if writeHello(c, local) == nil {
		Linger(c)
	}
	return reason
}

// WithHint returns the error's text, followed by its hint if it has one.
func WithHint(reason error) string {
	if next := nodeauth.Hint(reason); next != "" {
		return reason.Error() + "; " + next
	}
	return reason.Error()
}

// handleRefusal records that the peer refused this node and returns the corresponding error.
func (p *Port) handleRefusal(remote Hello, from net.Addr) error {
	name := cmp.Or(remote.Name, string(remote.Node))
	err := fmt.Errorf("%w: %s: %s", errRefusedByPeer, name, remote.Reason)
	if remote.Removed {
		p.reportedRemoved.Store(true)
		err = fmt.Errorf("%w: %s: %w", errRefusedByPeer, name, nodeauth.ErrRemoved)
	}
	if p.opts.Trust.Cluster() != "" || p.opts.Trust.IsExternal() {
		p.opts.Refusals.Log("Peer refused this node", from, err, "node", remote.Node)
	}
	return err
}

// otherClusterError returns the error for a node of another cluster, and logs it once per node.
func (p *Port) otherClusterError(h Hello, from net.Addr) error {
	if _, logged := p.loggedNodes.Load(h.Node); !logged && p.loggedCount.Add(1) <= maxOtherClusterNodes {
		p.loggedNodes.Store(h.Node, true)
		p.opts.Logger.Error("Refused connection with node of another cluster",
			"node", h.Node, "name", h.Name, "address", from, "its_cluster", h.Cluster, "our_cluster", p.opts.Self().Cluster)
	}
	return fmt.Errorf("node %s (%s) of cluster %s: %w", h.Node, h.Name, h.Cluster, ErrOtherCluster)
}
