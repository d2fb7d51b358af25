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

// dialTime bounds one connection, TLS included.
const dialTime = 3 * time.Second

// Dial connects to address and hangs up, with TLS after its handshake, and
// returns what went wrong; "" if nothing did. It does not judge certificates: who
// is trusted is a matter of the configuration.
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

// Silence reports whether err says that there was no answer in time.
func Silence(err error) bool {
	var late interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &late) && late.Timeout()
}

// Explain is a network error in few words; "" for none.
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

// maxDials bounds the connections under way.
const maxDials = 16

// DialAll connects to each of the targets, to the same address once, and notes
// the errors.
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

// OwnAddresses are the IP addresses of this machine, ascending.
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

// A ping over udp that stays without an answer says that it or its answer was dropped: the
// firewall of either machine may be the one. The other nodes' missed pings distinguish the
// two.

// pair is the way from one node to another, by ID.
type pair struct{ from, to string }

// pings are the ways that only udp does not get through on.
type pings struct {
	lost map[pair]bool
	// asked are the nodes whose facts are there.
	asked map[string]*Facts
	// stuck are the IDs of nodes that hang: no ping is answered by them.
	stuck map[string]bool
}

func newPings(nodes []*Facts) pings {
	p := pings{lost: map[pair]bool{}, asked: map[string]*Facts{}}
	for _, n := range nodes {
		p.asked[n.ID] = n
		for i := range n.Peers {
			if r := &n.Peers[i]; r.onlyUDP() {
				p.lost[pair{n.ID, r.ID}] = true
			}
		}
	}
	return p
}

func (r *Reach) onlyUDP() bool { return r.GossipUDP != "" && r.GossipTCP == "" && r.RaftTCP == "" }

// elsewhere reports whether udp is lost between a node and others than the one.
func (p pings) elsewhere(node, other string) bool {
	for way := range p.lost {
		if way.from == node && way.to != other || way.to == node && way.from != other {
			return true
		}
	}
	return false
}

// answered reports whether a node says that its own pings to another are answered.
func (p pings) answered(from, to string) bool {
	n := p.asked[from]
	return n != nil && slices.ContainsFunc(n.Peers, func(r Reach) bool { return r.ID == to && r.GossipUDP == "" })
}

// fix is what to do about a ping that was lost on the way from n to its peer, whose
// name is given, or on the way back.
func (p pings) fix(n *Facts, r *Reach, peer string) string {
	let := func(from, to string) string {
		host, _, _ := net.SplitHostPort(from)
		_, port, _ := net.SplitHostPort(to)
		return fmt.Sprintf("`ufw allow proto udp from %s to any port %s`", host, port)
	}
	if p.stuck[r.ID] {
		return fmt.Sprintf("%s hangs, so it answers no ping: see the check that it answers", peer)
	}
	const firewalld = " (with firewalld: `firewall-cmd --permanent --add-port=PORT/udp`)"
	there, here := let(n.Gossip, r.Gossip), let(r.Gossip, n.Gossip)
	heard := p.answered(r.ID, n.ID) // so answers get back
	mine, theirs := p.elsewhere(n.ID, r.ID), p.elsewhere(r.ID, n.ID)
	switch {
	case heard, theirs && !mine:
		return fmt.Sprintf("let it through on the machine of %s and between: %s%s", peer, there, firewalld)
	case mine && !theirs:
		return fmt.Sprintf("pings are lost between this node and others, and not between those: let them, and the answers to its own, in on the machine of %s itself: %s%s", n.label(), here, firewalld)
	default:
		return fmt.Sprintf("the ping or its answer is lost: let udp through on both machines and between: on that of %s %s, on that of %s %s%s", peer, there, n.label(), here, firewalld)
	}
}
