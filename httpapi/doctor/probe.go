package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// dialTimeout limits one connection attempt, including the TLS handshake.
const dialTime = 3 * time.Second

// dial connects to address, performs a TLS handshake if withTLS is set, and closes the connection.
// It returns a description of the error, or "". It does not verify certificates, because the
// trusted CAs depend on the integration.
func Dial(ctx context.Context, address string, withTLS bool) string {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return Explain(err)
	}
	defer conn.Close()
	if !withTLS {
		return ""
	}
	host, _, _ := net.SplitHostPort(address)
	secure := tls.Client(conn, &tls.Config{ServerName: host, InsecureSkipVerify: true}) //nolint:gosec // nothing is sent
	if err := secure.HandshakeContext(ctx); err != nil {
		return "TLS: " + Explain(err)
	}
	return ""
}

// isTimeout reports whether err is a timeout.
func Silence(err error) bool {
	var late interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &late) && late.Timeout()
}

// DescribeNetError returns a short description of a network error, or "" if err is nil.
func Explain(err error) string {
	if err == nil {
		return ""
	}
	var dns *net.DNSError
	switch {
	case errors.As(err, &dns):
		return "the name " + dns.Name + " cannot be resolved"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return unanswered
	case errors.Is(err, syscall.ECONNREFUSED):
		return refused
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Err != nil {
		return op.Err.Error()
	}
	return err.Error()
}

// maxDials limits the number of concurrent connection attempts.
const maxDials = 16

// dialTargets connects to each distinct address once, and stores the errors in targets.
func DialAll(ctx context.Context, targets []Target) {
	type place struct {
		address string
		tls     bool
	}
	results := map[place]*string{}
	for i := range targets {
		if t := &targets[i]; t.Address != "" && t.Error == "" {
			results[place{t.Address, t.TLS}] = new(string)
		}
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxDials)
	for p, result := range results {
		wg.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			*result = Dial(ctx, p.address, p.tls)
		})
	}
	wg.Wait()
	for i := range targets {
		if r := results[place{targets[i].Address, targets[i].TLS}]; r != nil && targets[i].Error == "" {
			targets[i].Error = *r
		}
	}
}

// OwnAddresses returns the IP addresses of this machine, sorted.
func OwnAddresses() []string {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var out []string
	for _, a := range addresses {
		ip, _, _ := strings.Cut(a.String(), "/")
		out = append(out, ip)
	}
	slices.Sort(out)
	return out
}

// link is the direction from one node to another, by ID.
type pair struct{ from, to string }

// udpLosses records the links on which only UDP fails. A lost ping does not show which machine
// dropped it, or its reply, but the losses of the other nodes often do.
type pings struct {
	lost map[pair]bool
	// responded holds the facts of the nodes that responded, by ID.
	asked map[string]*Facts
	// hung holds the IDs of the nodes that are hung, and therefore reply to no ping.
	stuck map[string]bool
}

func newPings(nodes []*Facts) pings {
	p := pings{lost: map[pair]bool{}, asked: map[string]*Facts{}}
	for _, n := range nodes {
		p.asked[string(n.Node.ID)] = n
		for i := range n.Peers {
			if r := &n.Peers[i]; r.onlyUDP() {
				p.lost[pair{string(n.Node.ID), r.ID}] = true
			}
		}
	}
	return p
}

func (r *Reach) onlyUDP() bool { return r.GossipUDP != "" && r.GossipTCP == "" && r.RaftTCP == "" }

// lostElsewhere reports whether UDP is lost between node and any peer except other.
func (p pings) elsewhere(node, other string) bool {
	for way := range p.lost {
		if way.from == node && way.to != other || way.to == node && way.from != other {
			return true
		}
	}
	return false
}

// pingSucceeded reports whether node from has reported a reply from node to.
func (p pings) answered(from, to string) bool {
	n := p.asked[from]
	return n != nil && slices.ContainsFunc(n.Peers, func(r Reach) bool { return r.ID == to && r.GossipUDP == "" })
}

// fix returns the fix for a ping that was lost between n and the peer with the given name.
func (p pings) fix(n *Facts, r *Reach, peer string) string {
	let := func(from, to string) string {
		host, _, _ := net.SplitHostPort(from)
		_, port, _ := net.SplitHostPort(to)
		return fmt.Sprintf("`ufw allow proto udp from %s to any port %s`", host, port)
	}
	if p.stuck[r.ID] {
		return fmt.Sprintf("%s is hung, so it does not reply to pings; see the \"node responds\" check", peer)
	}
	const firewalld = " (with firewalld: `firewall-cmd --permanent --add-port=PORT/udp`)"
	there, here := let(n.Self.Gossip, r.Gossip), let(r.Gossip, n.Self.Gossip)
	heard := p.answered(r.ID, string(n.Node.ID)) // The path from the peer to n works.
	mine, theirs := p.elsewhere(string(n.Node.ID), r.ID), p.elsewhere(r.ID, string(n.Node.ID))
	switch {
	case heard, theirs && !mine:
		return fmt.Sprintf("open the port on the machine of %s and on any firewall in between: %s%s", peer, there, firewalld)
	case mine && !theirs:
		return fmt.Sprintf("only pings to and from this node are lost: allow incoming UDP on the machine of %s itself: %s%s", n.label(), here, firewalld)
	default:
		return fmt.Sprintf("the ping or its reply is lost: allow UDP on both machines and in between: on %s run %s, on %s run %s%s", peer, there, n.label(), here, firewalld)
	}
}
