package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"tocsin/fsm/model"
)

// checkPorts reports the ports of its peers that each node cannot reach. failures holds, by ID, the
// nodes that sent no facts. It skips those to which no node can connect, because checkUnresponsive
// reports each of them once.
func checkPorts(rep *report, nodes []*Facts, failures map[string]failureMode) {
	udp := findUDPLosses(nodes)
	udp.failures = failures
	for _, n := range nodes {
		skipped := false
		for i := range n.Peers {
			if id := n.Peers[i].ID; failures[id] != failureUnknown && !anyConnects(nodes, id) {
				skipped = true
				continue
			}
			checkPeerPorts(rep, n, &n.Peers[i], udp)
		}
		if n.Cluster.Enabled && len(n.Peers) > 0 && !skipped {
			rep.okIfUnreported(CheckPorts, n.name(), fmt.Sprintf("the node reaches all peers (%d)", len(n.Peers)))
		}
	}
}

// anyConnects reports whether one of the nodes can open a TCP connection to the given peer.
func anyConnects(nodes []*Facts, peerID string) bool {
	return slices.ContainsFunc(nodes, func(n *Facts) bool {
		return slices.ContainsFunc(n.Peers, func(p PeerProbe) bool { return p.ID == peerID && p.Raft != "" && p.TCP == "" })
	})
}

// connectionRefused is a result of DescribeNetError that some checks compare against.
const connectionRefused = "connection refused"

// checkPeerPorts reports the ports of peer p that node n cannot reach.
func checkPeerPorts(rep *report, n *Facts, p *PeerProbe, udp udpLosses) {
	peer := cmp.Or(p.Name, p.ID)
	if p.Raft == "" {
		rep.unknown(CheckPorts, n.name(), "the address of "+peer+" is unknown", "start "+peer+", or remove it with `tocsin raft remove-peer`")
		return
	}
	var failures, openCommands []string
	from, _, _ := net.SplitHostPort(n.Self.Raft)
	for _, w := range []struct{ address, proto, err string }{
		{p.Raft, "tcp", p.TCP}, {p.Gossip, "udp", p.UDP},
	} {
		if w.err == "" {
			continue
		}
		_, port, _ := net.SplitHostPort(w.address)
		failures = append(failures, fmt.Sprintf("%s/%s (%s)", w.address, w.proto, w.err))
		openCommands = append(openCommands, fmt.Sprintf("ufw allow proto %s from %s to any port %s",
			w.proto, model.ShellQuote(from), model.ShellQuote(port)))
	}
	if len(failures) == 0 {
		return
	}
	fix := fmt.Sprintf("open the port on the machine of %s and on any firewall in between: `%s` (with firewalld: "+
		"`firewall-cmd --permanent --add-port=PORT/PROTOCOL`)", peer, strings.Join(openCommands, " && "))
	finding := fmt.Sprintf("the node cannot reach %s at %s", peer, strings.Join(failures, ", "))
	if p.onlyUDP() {
		rep.warn(CheckPorts, n.name(), finding+"; TCP is enough, but gossip is faster with both", udp.fix(n, p, peer))
		return
	}
	if p.TCP == connectionRefused {
		fix = fmt.Sprintf("nothing is listening there: start %s, or run `ss -lntu` on its machine to see its listen address", peer)
	}
	rep.fail(CheckPorts, n.name(), finding, fix)
}

// DescribeNetError returns a short description of a network error, or "" if err is nil.
func DescribeNetError(err error) string {
	if err == nil {
		return ""
	}
	var dns *net.DNSError
	switch {
	case errors.As(err, &dns):
		return "the name " + dns.Name + " cannot be resolved"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "timed out"
	case errors.Is(err, syscall.ECONNREFUSED):
		return connectionRefused
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Err != nil {
		return op.Err.Error()
	}
	return err.Error()
}

// link is a directed pair of node IDs: the sender of a ping and its target.
type link struct{ from, to string }

// udpLosses records the links on which TCP works but UDP fails. One lost ping does not show which
// machine dropped the ping or its reply, but comparing the losses of all nodes often does.
type udpLosses struct {
	lost map[link]bool
	// responded holds the facts of the nodes that responded, by ID.
	responded map[string]*Facts
	// failures holds the nodes that sent no facts, by ID.
	failures map[string]failureMode
}

func findUDPLosses(nodes []*Facts) udpLosses {
	p := udpLosses{lost: map[link]bool{}, responded: map[string]*Facts{}}
	for _, n := range nodes {
		p.responded[string(n.Node.ID)] = n
		for i := range n.Peers {
			if r := &n.Peers[i]; r.onlyUDP() {
				p.lost[link{string(n.Node.ID), r.ID}] = true
			}
		}
	}
	return p
}

func (r *PeerProbe) onlyUDP() bool { return r.UDP != "" && r.TCP == "" }

// lostElsewhere reports whether UDP is lost between node and any peer other than exceptPeer.
func (p udpLosses) lostElsewhere(node, exceptPeer string) bool {
	for l := range p.lost {
		if l.from == node && l.to != exceptPeer || l.to == node && l.from != exceptPeer {
			return true
		}
	}
	return false
}

// pingSucceeded reports whether node fromID pinged node toID and received a reply.
func (p udpLosses) pingSucceeded(fromID, toID string) bool {
	n := p.responded[fromID]
	return n != nil && slices.ContainsFunc(n.Peers, func(r PeerProbe) bool { return r.ID == toID && r.UDP == "" })
}

// fix returns the fix for a ping that was lost between n and the peer with the given name.
func (p udpLosses) fix(n *Facts, r *PeerProbe, peer string) string {
	allow := func(from, to string) string {
		host, _, _ := net.SplitHostPort(from)
		_, port, _ := net.SplitHostPort(to)
		return fmt.Sprintf("`ufw allow proto udp from %s to any port %s`", model.ShellQuote(host), model.ShellQuote(port))
	}
	if p.failures[r.ID] == nodeHung {
		return fmt.Sprintf("%s is hung, so it does not reply to pings; see the \"node responds\" check", peer)
	}
	const firewalld = " (with firewalld: `firewall-cmd --permanent --add-port=PORT/udp`)"
	ruleOnPeer, ruleOnNode := allow(n.Self.Gossip, r.Gossip), allow(r.Gossip, n.Self.Gossip)
	returnPathOK := p.pingSucceeded(r.ID, string(n.Node.ID)) // The path from the peer to n works.
	nodeLosesMore := p.lostElsewhere(string(n.Node.ID), r.ID)
	peerLosesMore := p.lostElsewhere(r.ID, string(n.Node.ID))
	switch {
	case returnPathOK, peerLosesMore && !nodeLosesMore:
		return fmt.Sprintf("open the port on the machine of %s and on any firewall in between: %s%s", peer, ruleOnPeer, firewalld)
	case nodeLosesMore && !peerLosesMore:
		return fmt.Sprintf("only pings to and from this node are lost: allow incoming UDP on the machine of %s itself: %s%s",
			n.name(), ruleOnNode, firewalld)
	default:
		return fmt.Sprintf("the ping or its reply is lost: allow UDP on both machines and in between: on %s run %s, on %s run %s%s",
			peer, ruleOnPeer, n.name(), ruleOnNode, firewalld)
	}
}
