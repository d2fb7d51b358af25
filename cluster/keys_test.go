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
func (r *rig) untilAtRest(nodes ...*node) {
	r.Helper()
	r.until(30*time.Second, "rotations complete", func() bool {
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

func using(n *node, kind model.KeyKind) string {
	for _, k := range n.CA.Security(context.Background()).Keys {
		if k.Kind == kind {
			return k.Using
		}
	}
	return ""
}

// All keys are rotated while the nodes write, and gossip must see every node throughout.
func TestKeysAreReplacedUnderLoad(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio(withToken(offlineToken()))
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		written, lost := make([]int, 3), 0
		for i, n := range nodes {
			wg.Go(func() {
				for ; ctx.Err() == nil; written[i]++ {
					n.put(fmt.Sprintf("load-%d-%d", i, written[i]))
					time.Sleep(20 * time.Millisecond)
				}
			})
		}
		wg.Go(func() {
			for ctx.Err() == nil {
				for _, n := range nodes {
					for _, p := range n.Peers.ListPeers() {
						if !p.Alive {
							lost++
						}
					}
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
		time.Sleep(time.Second)
		for i, kind := range []model.KeyKind{model.KeyGossip, model.KeyCA, model.KeyCertificates, model.KeyGossip} {
			before, issued := using(nodes[0], kind), nodes[1].CA.Security(ctx).Certificate.Issued
			if err := nodes[i%3].CA.RotateKeys(ctx, operator, kind); err != nil {
				r.Fatalf("rotate %s: %v", kind, err)
			}
			if kind != model.KeyCertificates {
				if err := nodes[i%3].CA.RotateKeys(ctx, operator, kind); !errors.Is(err, enroll.ErrRotationInProgress) {
					r.Errorf("rotate %s again at once: %v", kind, err)
				}
			}
			time.Sleep(3 * time.Second)
			r.untilAtRest(nodes...)
			if kind != model.KeyCertificates && using(nodes[0], kind) == before {
				r.Errorf("%s is unchanged", kind)
			}
			if kind != model.KeyGossip && !nodes[1].CA.Security(ctx).Certificate.Issued.After(issued.Time) {
				r.Errorf("after rotating %s a node has its old certificate", kind)
			}
		}
		// New connections and restarted nodes use the new keys too.
		back := except(nodes, leaderOf(nodes...))[0]
		cancel()
		wg.Wait()
		back.stop()
		i := back.i
		nodes[i-1] = r.start(i, withToken(offlineToken()), peers(1, 2, 3))
		<-nodes[i-1].Ready()
		nodes[i-1].put("back")
		r.until(5*time.Second, "all are reachable", func() bool { return nodes[i-1].Peers.Quorum().Reachable == 3 })
		for i, n := range written {
			if n < 100 {
				r.Errorf("node %d wrote %d times", i+1, n)
			}
		}
		if lost > 0 {
			r.Errorf("gossip lost a node %d times", lost)
		}
		token := nodes[0].token(time.Hour, 1)
		d := r.start(4, withToken(token), peers(1))
		<-d.Ready()
		r.sameState(append(nodes, d)...)
		stopAll(append(nodes, d)...)
	})
}

// An attacker with the CA's key can issue certificates. Rotating the CA closes the connections that
// use them.
func TestReplacedAuthorityHangsUp(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1, secure)
		<-a.Ready()
		alerts := a.ExchangeListener()
		stolen := []tls.Certificate{certificateOf(t, authorityOf(t, a), "thief", time.Now())}
		open := make(map[string]net.Conn)
		for _, protocol := range []string{transport.ProtocolRPC, transport.ProtocolRaft, transport.ProtocolExchange} {
			c, answer := r.call(7, 1, protocol, stolen, "thief")
			if answer.Refused {
				r.Errorf("%s: refused before the CA was rotated: %+v", protocol, answer)
			}
			open[protocol] = c
		}
		if err := a.CA.RotateKeys(context.Background(), operator, model.KeyCA); err != nil {
			r.Fatal(err)
		}
		r.untilAtRest(a)
		for protocol, c := range open {
			_ = c.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				r.Errorf("%s: the connection is still open: %v", protocol, err)
			}
			_ = c.Close()
		}
		_ = alerts.Close()
		a.stop()
	})
}

func TestReplacementWaitsForMembersThatAreAway(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio(withToken(offlineToken()))
		away := except(nodes, leaderOf(nodes...))[0]
		rest := except(nodes, away)
		away.stop()
		for _, kind := range []model.KeyKind{model.KeyCA, model.KeyGossip} {
			if err := rest[0].CA.RotateKeys(context.Background(), operator, kind); err != nil {
				r.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		for _, k := range rest[1].CA.Security(context.Background()).Keys {
			if !k.Changing || len(k.Waits) != 1 || k.Waits[0] != fmt.Sprintf("am%d", away.i) || !strings.Contains(k.Step, "accept") {
				r.Errorf("%+v", k)
			}
		}
		away = r.start(away.i, withToken(offlineToken()), peers(1, 2, 3))
		<-away.Ready()
		r.untilAtRest(append(rest, away)...)
		away.put("back")
		stopAll(append(rest, away)...)
	})
}

// All machines were off for longer than their certificates are valid.
func TestCertificatesOfMachinesThatWereOff(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio(secure)
		r.sameState(nodes...)
		stopAll(nodes...)
		time.Sleep(2 * pki.NodeLifetime)
		for i := range nodes {
			nodes[i] = r.start(i+1, secure, peers(1, 2, 3))
		}
		r.until(20*time.Second, "ready", func() bool { return nodes[0].isReady() && nodes[1].isReady() && nodes[2].isReady() })
		for _, n := range nodes {
			n.put("again" + string(n.ID()))
			if s := n.CA.Security(context.Background()); time.Until(s.Certificate.Ends.Time) < pki.NodeLifetime/2 {
				r.Errorf("node %d has a certificate until %s", n.i, s.Certificate.Ends)
			}
		}
		stopAll(nodes...)
	})
}

// A node whose certificate is unreadable starts anyway, and issues itself another from its state.
func TestNodeWithoutAReadableCertificateStarts(t *testing.T) {
	bubble(t, func(r *rig) {
		nodes := r.trio(secure)
		r.sameState(nodes...)
		hurt := except(nodes, leaderOf(nodes...))[0]
		i := hurt.i
		hurt.stop()
		file := filepath.Join(r.dir(i), "credentials.json")
		if err := errors.Join(os.Remove(file), os.Mkdir(file, 0o700)); err != nil {
			r.Fatal(err)
		}
		back, err := r.open(i, secure, peers(1, 2, 3))
		if err != nil {
			r.Errorf("it does not start: %v", err)
			stopAll(except(nodes, hurt)...)
			return
		}
		back.run()
		r.until(20*time.Second, "ready", func() bool { return back.isReady() && back.Peers.Quorum().Held })
		back.put("again")
		if len(linesOf(r.log(i), "certificate", "cannot be")) == 0 {
			r.Errorf("the log does not report the problem:\n%s", r.log(i))
		}
		stopAll(append(except(nodes, hurt), back)...)
	})
}

// Nodes with different tokens form no cluster, and report why.
func TestFoundersWithDifferentTokensSayWhatIsWrong(t *testing.T) {
	bubble(t, func(r *rig) {
		same := offlineToken()
		a := r.start(1, withToken(same), peers(1, 2, 3), expect(3))
		b := r.start(2, withToken(same), peers(1, 2, 3), expect(3))
		c := r.start(3, withToken(offlineToken()), peers(1, 2, 3), expect(3))
		time.Sleep(20 * time.Second)
		for _, n := range []*node{a, b, c} {
			if s := n.Status(); s.Node.State != model.StateWaiting || !strings.Contains(s.Node.Waiting, "the same --cluster.join-token-file") {
				r.Errorf("node %d is %s and waits for %q", n.i, s.Node.State, s.Node.Waiting)
			}
		}
		stopAll(a, b, c)
	})
}

// A leader that cannot advance a rotation logs that once, and resumes when it can.
func TestKeysThatCannotBeReadAreSaidOnce(t *testing.T) {
	bubble(t, func(r *rig) {
		a := r.start(1, secure)
		<-a.Ready()
		time.Sleep(time.Second)
		whole, ok := a.machine.View().Record(model.RecordPKI, "authorities")
		if !ok {
			r.Fatal("the cluster has no CA")
		}
		put := func(body []byte) {
			if _, err := a.Raft.Propose(context.Background(), command.PutRecord{Record: model.RecordPKI, Name: "authorities", BaseRev: model.AnyRev, Body: body}); err != nil {
				r.Fatal(err)
			}
		}
		put(pki.CARing{Ring: pki.Ring{Items: []pki.Item{{ID: "x", Public: []byte("no certificate")}}, Using: "x"}}.Encode())
		time.Sleep(10 * time.Minute)
		if said := strings.Count(r.log(1), "Failed to advance key rotation"); said != 1 {
			r.Errorf("logged %d times in ten minutes, want once", said)
		}
		put(whole.Body)
		r.until(time.Minute, "the rotation resumes", func() bool { return strings.Contains(r.log(1), "Key rotation resumed") })
		stopAll(a)
	})
}
