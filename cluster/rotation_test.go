package cluster_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster/enroll"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// awaitRotations waits until no node reports a rotation in progress.
func (h *harness) awaitRotations(nodes ...*node) {
	h.Helper()
	h.waitFor(30*time.Second, "rotations complete", func() bool {
		for _, n := range nodes {
			for _, k := range n.CA.Security(context.Background()).Keys {
				if k.Changing {
					return false
				}
			}
		}
		return true
	})
}

func activeKey(n *node, kind model.KeyKind) string {
	for _, k := range n.CA.Security(context.Background()).Keys {
		if k.Kind == kind {
			return k.Using
		}
	}
	return ""
}

// All keys are rotated while the nodes write, and gossip must see every node throughout.
func TestKeyRotationUnderLoad(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withToken(offlineToken()))
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		written, deadSightings := make([]int, 3), 0
		for i, n := range nodes {
			wg.Go(func() {
				for ; ctx.Err() == nil; written[i]++ {
					n.putSilence(fmt.Sprintf("load-%d-%d", i, written[i]))
					time.Sleep(20 * time.Millisecond)
				}
			})
		}
		wg.Go(func() {
			for ctx.Err() == nil {
				for _, n := range nodes {
					for _, p := range n.Peers.ListPeers() {
						if !p.Alive {
							deadSightings++
						}
					}
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
		time.Sleep(time.Second)
		for i, kind := range []model.KeyKind{model.KeyGossip, model.KeyCA, model.KeyCertificates, model.KeyGossip} {
			before, issued := activeKey(nodes[0], kind), nodes[1].CA.Security(ctx).Certificate.Issued
			if err := nodes[i%3].CA.RotateKeys(ctx, operator, kind); err != nil {
				h.Fatalf("rotate %s: %v", kind, err)
			}
			if kind != model.KeyCertificates {
				if err := nodes[i%3].CA.RotateKeys(ctx, operator, kind); !errors.Is(err, enroll.ErrRotationInProgress) {
					h.Errorf("second RotateKeys(%s) = %v, want ErrRotationInProgress", kind, err)
				}
			}
			time.Sleep(3 * time.Second)
			h.awaitRotations(nodes...)
			if kind != model.KeyCertificates && activeKey(nodes[0], kind) == before {
				h.Errorf("the active %s key is unchanged after its rotation", kind)
			}
			if kind != model.KeyGossip && !nodes[1].CA.Security(ctx).Certificate.Issued.After(issued.Time) {
				h.Errorf("after rotating %s a node has its old certificate", kind)
			}
		}
		// New connections and restarted nodes use the new keys too.
		restarted := except(nodes, leaderOf(nodes...))[0]
		cancel()
		wg.Wait()
		restarted.stop()
		i := restarted.num
		nodes[i-1] = h.start(i, withToken(offlineToken()), withPeers(1, 2, 3))
		<-nodes[i-1].Ready()
		nodes[i-1].putSilence("back")
		h.waitFor(5*time.Second, "all nodes are reachable", func() bool { return nodes[i-1].Peers.Quorum().Reachable == 3 })
		for i, n := range written {
			if n < 100 {
				h.Errorf("node %d wrote %d times, want at least 100", i+1, n)
			}
		}
		if deadSightings > 0 {
			h.Errorf("a node counted as dead %d times, want never", deadSightings)
		}
		token := nodes[0].createJoinToken(time.Hour, 1)
		d := h.start(4, withToken(token), withPeers(1))
		<-d.Ready()
		h.assertSameState(append(nodes, d)...)
		stopAll(append(nodes, d)...)
	})
}

// An attacker with the CA's key can issue certificates. Rotating the CA closes the connections that
// use them.
func TestCARotationClosesConnections(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withTLS)
		<-a.Ready()
		alerts := a.ExchangeListener()
		stolen := []tls.Certificate{certificateOf(t, authorityOf(t, a), "thief", time.Now())}
		open := make(map[string]net.Conn)
		for _, protocol := range []string{transport.ProtocolRPC, transport.ProtocolRaft, transport.ProtocolExchange} {
			c, resp := h.dialHello(7, 1, protocol, stolen, "thief")
			if resp.Refused {
				h.Errorf("%s: refused before the CA was rotated: %+v", protocol, resp)
			}
			open[protocol] = c
		}
		if err := a.CA.RotateKeys(context.Background(), operator, model.KeyCA); err != nil {
			h.Fatal(err)
		}
		h.awaitRotations(a)
		for protocol, c := range open {
			_ = c.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				h.Errorf("%s: the connection is still open: %v", protocol, err)
			}
			_ = c.Close()
		}
		_ = alerts.Close()
		a.stop()
	})
}

func TestRotationWaitsForUnreachableMembers(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withToken(offlineToken()))
		stopped := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, stopped)
		stopped.stop()
		for _, kind := range []model.KeyKind{model.KeyCA, model.KeyGossip} {
			if err := rest[0].CA.RotateKeys(context.Background(), operator, kind); err != nil {
				h.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		for _, k := range rest[1].CA.Security(context.Background()).Keys {
			if !k.Changing || len(k.Waits) != 1 || k.Waits[0] != fmt.Sprintf("am%d", stopped.num) || !strings.Contains(k.Step, "accept") {
				h.Errorf("key status = %+v, want a rotation that waits for the stopped node to accept the key", k)
			}
		}
		stopped = h.start(stopped.num, withToken(offlineToken()), withPeers(1, 2, 3))
		<-stopped.Ready()
		h.awaitRotations(append(rest, stopped)...)
		stopped.putSilence("back")
		stopAll(append(rest, stopped)...)
	})
}

// All machines were off for longer than their certificates are valid.
func TestCertificatesOfMachinesThatWereOff(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withTLS)
		h.assertSameState(nodes...)
		stopAll(nodes...)
		time.Sleep(2 * pki.NodeLifetime)
		for i := range nodes {
			nodes[i] = h.start(i+1, withTLS, withPeers(1, 2, 3))
		}
		h.waitFor(20*time.Second, "the nodes are ready", func() bool { return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady() })
		for _, n := range nodes {
			n.putSilence("again" + string(n.ID()))
			if s := n.CA.Security(context.Background()); time.Until(s.Certificate.Ends.Time) < pki.NodeLifetime/2 {
				h.Errorf("node %d has a certificate until %s, want a renewed one", n.num, s.Certificate.Ends)
			}
		}
		stopAll(nodes...)
	})
}

// A node whose certificate is unreadable starts anyway, and issues itself a new certificate with
// the CA in its state.
func TestNodeWithoutAReadableCertificateStarts(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes(withTLS)
		h.assertSameState(nodes...)
		damaged := except(nodes, leaderOf(nodes...))[0]
		i := damaged.num
		damaged.stop()
		file := filepath.Join(h.dir(i), "credentials.json")
		if err := errors.Join(os.Remove(file), os.Mkdir(file, 0o700)); err != nil {
			h.Fatal(err)
		}
		restarted, err := h.open(i, withTLS, withPeers(1, 2, 3))
		if err != nil {
			h.Errorf("Open() = %v, want success", err)
			stopAll(except(nodes, damaged)...)
			return
		}
		restarted.run()
		h.waitFor(20*time.Second, "the nodes are ready", func() bool { return restarted.isReady() && restarted.Peers.Quorum().Held })
		restarted.putSilence("again")
		if len(linesContaining(h.log(i), "Failed to read", "certificate")) == 0 {
			h.Errorf("the log does not report the problem:\n%s", h.log(i))
		}
		stopAll(append(except(nodes, damaged), restarted)...)
	})
}

// A leader that cannot advance a rotation logs that once, and resumes when it can.
func TestUnreadableKeysAreLoggedOnce(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1, withTLS)
		<-a.Ready()
		time.Sleep(time.Second)
		intact, ok := a.machine.View().Record(model.RecordPKI, "authorities")
		if !ok {
			h.Fatal("the cluster has no CA")
		}
		put := func(body []byte) {
			if _, err := a.Raft.Propose(context.Background(), command.PutRecord{Record: model.RecordPKI, Name: "authorities", BaseRev: model.AnyRev, Body: body}); err != nil {
				h.Fatal(err)
			}
		}
		put(pki.CARing{Ring: pki.Ring{Items: []pki.Item{{ID: "x", Public: []byte("no certificate")}}, Using: "x"}}.Encode())
		time.Sleep(10 * time.Minute)
		if logged := strings.Count(h.log(1), "Failed to advance key rotation"); logged != 1 {
			h.Errorf("logged %d times in ten minutes, want once", logged)
		}
		put(intact.Body)
		h.waitFor(time.Minute, "the rotation resumes", func() bool { return strings.Contains(h.log(1), "Key rotation resumed") })
		stopAll(a)
	})
}
