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

	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

// helloTimeout bounds the exchange, maxOtherClusterNodes how many nodes of other clusters
// are logged.
const (
	helloTimeout         = 5 * time.Second
	maxOtherClusterNodes = 256
	maxHelloBytes        = 4 << 10
)

// Hello describes the node that opens a connection and, in the answer, the node that accepts
// or refuses it. It is JSON, so that newer nodes can add fields.
type Hello struct {
	Node    model.NodeID    `json:"node"`
	Cluster model.ClusterID `json:"cluster,omitempty"` // "" while not known
	Name    string          `json:"name,omitempty"`
	// Founding is the new cluster that a node without one has promised to be part of.
	Founding model.ClusterID `json:"founding,omitempty"`
	Refused  bool            `json:"refused,omitempty"`
	// Removed: it is refused because it was removed from the cluster.
	Removed bool `json:"removed,omitempty"`
	// Why is the reason of a refusal, for people.
	Why string `json:"why,omitempty"`
	// Incarnation is the generation that a member is on, in its wire form, in hexadecimal
	// digits; "" on the first, and from whoever is on none.
	Incarnation string `json:"line,omitempty"`
	// OtherIncarnation: it is refused because of its generation.
	OtherIncarnation bool `json:"other_generation,omitempty"`
}

// isOtherCluster reports whether both nodes know their cluster and it is not the same.
func (h Hello) isOtherCluster(o Hello) bool {
	return h.Cluster != "" && o.Cluster != "" && h.Cluster != o.Cluster
}

// foundsOther reports whether o has no cluster yet and is to found another than the one that
// h is or will be in. An attempt to found a cluster may come back to life with the log of its
// founder: nodes that have taken part in another since give it no vote.
func (h Hello) foundsOther(o Hello) bool {
	own := cmp.Or(h.Cluster, h.Founding)
	return o.Cluster == "" && o.Founding != "" && own != "" && o.Founding != own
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

const refusedHere = "refused a connection to the port between nodes"

// greet exchanges hellos on a connection that this node opened, until ctx ends or for
// helloTimeout, and returns the answer.
func (p *Port) greet(ctx context.Context, c net.Conn, alertsOnly bool) (Hello, error) {
	deadline := time.Now().Add(helloTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := c.SetDeadline(deadline); err != nil {
		return Hello{}, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	answer, err := p.sayHello(c, alertsOnly)
	if !stop() {
		return Hello{}, errors.Join(context.Cause(ctx), err)
	}
	if err != nil {
		return Hello{}, err
	}
	return answer, c.SetDeadline(time.Time{})
}

// sayHello sends the hello and checks the answer.
func (p *Port) sayHello(c net.Conn, alertsOnly bool) (Hello, error) {
	shown, err := p.vet(c, alertsOnly)
	if err != nil {
		return Hello{}, p.refuse(c, "refused a node that this one has called", err)
	}
	own := p.opts.Self()
	if err := writeHello(c, own); err != nil {
		return Hello{}, fmt.Errorf("say hello: %w", err)
	}
	answer, err := readHello(c)
	if err != nil {
		return Hello{}, fmt.Errorf("read hello: %w", err)
	}
	if _, err := p.opts.Check(answer, c.RemoteAddr().String(), alertsOnly); err != nil {
		return Hello{}, err
	}
	if answer.Refused && answer.Why != "" {
		return Hello{}, p.refusedBy(answer, c.RemoteAddr())
	}
	if shown != "" && shown != answer.Node {
		return Hello{}, fmt.Errorf("node %s says that it is %s: %w", shown, answer.Node, ErrOtherNode)
	}
	if answer.Refused || answer.isOtherCluster(own) {
		return Hello{}, p.otherCluster(answer, c.RemoteAddr())
	}
	if !alertsOnly {
		p.reportedRemoved.Store(false)
	}
	return answer, nil
}

// answer answers the hello of a connection that another node opened, and gives the connection back
// as one whose other side is known.
func (p *Port) answer(c net.Conn, protocol string) (net.Conn, error) {
	if err := c.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil, err
	}
	alertsOnly := protocol == ProtocolExchange
	shown, err := p.vet(c, alertsOnly)
	if err != nil {
		return nil, p.refuse(c, refusedHere, err)
	}
	asked, err := readHello(c)
	if err != nil {
		return nil, fmt.Errorf("read hello: %w", err)
	}
	if asked.Refused {
		return nil, p.refusedBy(asked, c.RemoteAddr())
	}
	if err := p.checkNode(asked.Node, shown, alertsOnly); err != nil {
		return nil, p.refuse(c, refusedHere, err)
	}
	own := p.opts.Self()
	if why, err := p.opts.Check(asked, c.RemoteAddr().String(), alertsOnly); err != nil {
		own.Refused, own.OtherIncarnation, own.Why = true, true, why
		p.sayLast(c, own)
		return nil, err
	}
	own.Refused = own.isOtherCluster(asked) || protocol == ProtocolRaft && own.foundsOther(asked)
	if err := writeHello(c, own); err != nil {
		return nil, fmt.Errorf("say hello: %w", err)
	}
	if own.Refused {
		return nil, p.otherCluster(asked, c.RemoteAddr())
	}
	return p.conns.add(c, asked.Node, alertsOnly), c.SetDeadline(time.Time{})
}

// checkNode is an error if a node shows another name than it says, or was removed. Certificates
// of the cluster are looked at before; the operator's own do not say who was removed.
func (p *Port) checkNode(says, shown model.NodeID, alertsOnly bool) error {
	if shown != "" && shown != says {
		return fmt.Errorf("node %s says that it is %s: %w", shown, says, ErrOtherNode)
	}
	if t := p.opts.Trust; t == nil || !t.External() || alertsOnly {
		return nil
	}
	if _, removed := p.opts.Removed()[says]; removed {
		return fmt.Errorf("%w: %s", pki.ErrRemoved, says)
	}
	return nil
}

// vet says who is on the other side of c; "" where there is no TLS, or where the
// certificates are the operator's and name no nodes. For alerts, those of a removed node
// are taken, so that it can leave notifications to the others.
func (p *Port) vet(c net.Conn, alertsOnly bool) (model.NodeID, error) {
	if p.opts.Trust == nil {
		return "", nil
	}
	s, ok := Handshaken(c)
	if !ok {
		return "", pki.ErrNoTLS
	}
	name, err := p.opts.Trust.Vet(s)
	if alertsOnly && errors.Is(err, pki.ErrRemoved) {
		err = nil
	}
	return name.Node, err
}

// refuse tells the other side why it is not welcome.
func (p *Port) refuse(c net.Conn, what string, reason error) error {
	// A node that is about to join is a matter of course.
	if !errors.Is(reason, pki.ErrProvisional) && !errors.Is(reason, pki.ErrNotEnrolled) {
		p.opts.Refusals.Say(what, c.RemoteAddr(), reason)
	}
	own := p.opts.Self()
	own.Refused, own.Removed, own.Why = true, errors.Is(reason, pki.ErrRemoved), WithNext(reason)
	p.sayLast(c, own)
	return reason
}

// sayLast sends a hello that the other side is to get although the connection is closed after it.
func (p *Port) sayLast(c net.Conn, own Hello) {
	if writeHello(c, own) == nil {
		Linger(c)
	}
}

// WithNext is an error's text, with what to do about it if it says so.
func WithNext(reason error) string {
	if next := pki.Next(reason); next != "" {
		return reason.Error() + "; " + next
	}
	return reason.Error()
}

// refusedBy is the error of a hello that was answered with a refusal.
func (p *Port) refusedBy(answer Hello, from net.Addr) error {
	name := cmp.Or(answer.Name, string(answer.Node))
	err := fmt.Errorf("%w: %s: %s", ErrRefusedBy, name, answer.Why)
	if answer.Removed {
		p.reportedRemoved.Store(true)
		err = fmt.Errorf("%w: %s: %w", ErrRefusedBy, name, pki.ErrRemoved)
	}
	if p.opts.Trust != nil && p.opts.Trust.Certificate() != nil {
		p.opts.Refusals.Say("another node refuses this one", from, err, "node", answer.Node)
	}
	return err
}

// otherCluster is the error of a node of another cluster. It is logged once for each of them.
func (p *Port) otherCluster(h Hello, from net.Addr) error {
	if _, logged := p.others.Load(h.Node); !logged && p.otherCount.Add(1) <= maxOtherClusterNodes {
		p.others.Store(h.Node, true)
		p.opts.Logger.Error("refused a connection with a node of another cluster",
			"node", h.Node, "name", h.Name, "address", from, "its_cluster", h.Cluster, "our_cluster", p.opts.Self().Cluster)
	}
	return fmt.Errorf("node %s (%s) of cluster %s: %w", h.Node, h.Name, h.Cluster, ErrOtherCluster)
}
