package cluster_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// certificates returns what n presents to the members.
func (n *node) certificates() []tls.Certificate {
	n.h.Helper()
	return n.h.certificatesFor(n.h.readFile(n.num, datadir.CredentialsFile))
}

// certificatesFor returns what a node with the given credentials file presents. nil stands for a node
// that has not enrolled.
func (h *harness) certificatesFor(credentials []byte) []tls.Certificate {
	h.Helper()
	trust, err := nodeauth.NewTrust(nodeauth.Options{})
	h.noError(err)
	if credentials != nil {
		h.noError(trust.Load(credentials))
	}
	cfg, err := trust.ClientConfig(false)
	h.noError(err)
	return cfg.Certificates
}

// helloResponse is a node's response to a hello.
type helloResponse struct {
	Refused bool   `json:"refused"`
	Why     string `json:"why"`
	Node    string `json:"node"`
}

// tryHello is dialHello followed by closing the connection.
func (h *harness) tryHello(fromMachine, toMachine int, protocol string, presented []tls.Certificate, claimedID model.NodeID) helloResponse {
	h.Helper()
	c, s := h.dialHello(fromMachine, toMachine, protocol, presented, claimedID)
	_ = c.Close()
	return s
}

// dialHello connects from fromMachine to the cluster port of toMachine, and sends a hello with the
// ID claimedID.
func (h *harness) dialHello(fromMachine, toMachine int, protocol string, presented []tls.Certificate, claimedID model.NodeID) (net.Conn, helloResponse) {
	h.Helper()
	d := transport.Dialer{Dial: h.net.Host(ip(fromMachine)).Dial, TLS: func(string) (*tls.Config, error) {
		return &tls.Config{InsecureSkipVerify: true, Certificates: presented}, nil
	}}
	c, err := d.Connect(context.Background(), ip(toMachine)+":9094", protocol)
	if err != nil {
		h.Fatalf("connect: %v", err)
	}
	hello, _ := json.Marshal(map[string]any{"node": claimedID})
	_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(hello))), hello...))
	var head [2]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		h.Fatalf("read the response: %v", err)
	}
	b := make([]byte, binary.BigEndian.Uint16(head[:]))
	if _, err := io.ReadFull(c, b); err != nil {
		h.Fatalf("read the response: %v", err)
	}
	var s helloResponse
	if err := json.Unmarshal(b, &s); err != nil {
		h.Fatal(err)
	}
	return c, s
}

// Every kind of bad certificate is tried on every protocol that requires a valid certificate.
func TestBadCertificatesAreRefusedWithAReason(t *testing.T) {
	inBubble(t, func(h *harness) {
		a, foreign := h.start(1), h.start(9)
		<-a.Ready()
		<-foreign.Ready()
		if got := h.tryHello(7, 1, transport.ProtocolRPC, a.certificates(), "n7"); got.Refused {
			h.Errorf("the response to the cluster key is %+v, want no refusal", got)
		}
		impostor := nodeauth.Credentials{Cluster: a.clusterID(), Ring: nodeauth.NewRing()}
		for i, c := range []struct {
			name      string
			certs     []tls.Certificate
			want      string
			notLogged bool
		}{
			{name: "none", want: "no certificate was presented; only Tocsin nodes may use the cluster port"},
			{name: "from another cluster", certs: foreign.certificates(), want: fmt.Sprintf("the node belongs to another cluster: %q, and this is cluster %s", foreign.clusterID(), a.clusterID())},
			{name: "with another key", certs: h.certificatesFor(impostor.Encode()), want: "the two nodes have different cluster keys"},
			{name: "not Tocsin's", certs: []tls.Certificate{h.newAuthority().issue(7)}, want: "the certificate does not belong to a Tocsin node"},
			{name: "not enrolled", certs: h.certificatesFor(nil), want: "not a member of a cluster yet", notLogged: true},
		} {
			fromMachine := 20 + i // the log has one line per peer and minute
			for _, protocol := range []string{transport.ProtocolRaft, transport.ProtocolRPC} {
				got := h.tryHello(fromMachine, 1, protocol, c.certs, "n7")
				if !got.Refused || !strings.Contains(got.Why, c.want) {
					h.Errorf("%s, %s: got %+v, want %q", c.name, protocol, got, c.want)
				}
			}
			want := 1
			if c.notLogged {
				want = 0
			}
			if lines := linesContaining(h.log(1), "Refused incoming cluster connection", ip(fromMachine)); len(lines) != want ||
				want == 1 && !strings.Contains(strings.ReplaceAll(lines[0], `\"`, `"`), c.want[:20]) {
				h.Errorf("%s: logged refusals = %q, want %d with the reason", c.name, lines, want)
			}
		}
		stopAll(a, foreign)
	})
}

func TestPlainTCPGetsATLSHint(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		for i, text := range []string{"tcs\x00\x0ctocsin-rpc/1", "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "hello hello hello\n"} {
			c, err := h.net.Host(ip(20+i)).Dial(context.Background(), ip(1)+":9094")
			if err != nil {
				h.Fatal(err)
			}
			if _, err := c.Write([]byte(text)); err != nil {
				h.Fatal(err)
			}
			b, _ := io.ReadAll(c)
			_ = c.Close()
			if !strings.Contains(string(b), "requires TLS") {
				h.Errorf("response to %q = %q, want it to say that TLS is required", text, b)
			}
			if strings.HasPrefix(text, "GET") != strings.HasPrefix(string(b), "HTTP/1.0 400 ") {
				h.Errorf("response to %q = %q, want an HTTP response only to an HTTP request", text, b)
			}
			if lines := linesContaining(h.log(1), "does not use TLS", ip(20+i)); len(lines) != 1 {
				h.Errorf("%q: log lines = %q, want one", text, lines)
			}
		}
		a.stop()
	})
}

func TestRemovedNodeIsRefused(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		removed := except(nodes, leader)[0]
		rest := except(nodes, removed)
		if err := leader.remove(removed.ID()); err != nil {
			h.Fatal(err)
		}
		presented := removed.certificates()
		for _, n := range rest {
			h.waitFor(5*time.Second, "the removed node is refused", func() bool {
				got := h.tryHello(removed.num, n.num, transport.ProtocolRPC, presented, removed.ID())
				return got.Refused && strings.Contains(got.Why, "was removed from the cluster: "+string(removed.ID()))
			})
		}
		h.waitFor(time.Minute, "the removed node knows", func() bool { return removed.Status().Node.State == model.StateRemoved })
		h.waitFor(time.Minute, "the removed node logs the refusal", func() bool {
			return len(linesContaining(h.log(removed.num), "Peer refused this node", "was removed")) > 0
		})
		// The node does not rejoin by itself.
		removed.stop()
		removed = h.start(removed.num, withPeers(1, 2, 3))
		time.Sleep(20 * time.Second)
		if s := removed.Status(); s.Node.State != model.StateRemoved {
			h.Errorf("the removed node is %s after a restart, want it still removed", s.Node.State)
		}
		stopAll(append(rest, removed)...)
	})
}

// A removed node has the cluster key, which does not expire, so it must be remembered.
func TestRemovedNodesAreNotForgotten(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		var ids []model.NodeID
		remove := func(members []*node) []*node {
			leader := leaderOf(members...)
			removed := except(members, leader)[0]
			if err := leader.remove(removed.ID()); err != nil {
				h.Fatal(err)
			}
			ids = append(ids, removed.ID())
			return except(members, removed)
		}
		rest := remove(nodes)
		time.Sleep(5 * time.Second)
		stopAll(nodes...)
		time.Sleep(year)
		for i, n := range rest {
			rest[i] = h.start(n.num, withPeers(1, 2, 3))
		}
		h.waitFor(20*time.Second, "the nodes are ready", func() bool { return rest[0].isReady() && rest[1].isReady() })
		last := remove(rest)[0]
		time.Sleep(5 * time.Second)
		for _, id := range ids {
			presented := last.certificates()
			if got := h.tryHello(9, last.num, transport.ProtocolRPC, presented, id); !got.Refused || !strings.Contains(got.Why, "was removed") {
				h.Errorf("the response to removed node %s is %+v, want a refusal", id, got)
			}
		}
		stopAll(rest...)
	})
}

// A removed leader cannot record its own removal, so the next leader does.
func TestRemovedLeaderIsRefused(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		removed := leaderOf(nodes...)
		rest := except(nodes, removed)
		presented := removed.certificates()
		if err := rest[0].remove(removed.ID()); err != nil {
			h.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		for _, n := range rest {
			if got := h.tryHello(removed.num, n.num, transport.ProtocolRPC, presented, removed.ID()); !got.Refused || !strings.Contains(got.Why, "was removed from the cluster") {
				h.Errorf("node %d responds to the removed leader with %+v, want a refusal", n.num, got)
			}
			if _, ok := n.machine.View().Node(removed.ID()); ok {
				h.Errorf("node %d keeps the record of the removed leader", n.num)
			}
		}
		rest[0].putSilence("without")
		stopAll(append(rest, removed)...)
	})
}

// Repeated connections without a certificate do not use up the slots that members need.
func TestUntrustedConnectionsDoNotBlockMembers(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		d := transport.Dialer{Dial: h.net.Host(ip(50)).Dial, TLS: func(string) (*tls.Config, error) {
			return &tls.Config{InsecureSkipVerify: true}, nil
		}}
		for range 100 {
			c, err := d.Connect(context.Background(), ip(1)+":9094", transport.ProtocolRPC)
			if err != nil {
				continue // the server closed the connection
			}
			defer c.Close()
		}
		presented := a.certificates()
		if got := h.tryHello(9, 1, transport.ProtocolRPC, presented, "member"); got.Refused {
			h.Errorf("the response to a member is %+v, want no refusal", got)
		}
		a.stop()
	})
}
