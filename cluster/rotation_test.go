package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

func (n *node) keyStatus() model.KeyStatus { return n.Enrollment.Security(context.Background()).Key }

// awaitRotation waits until no node reports a rotation in progress.
func (h *harness) awaitRotation(nodes ...*node) {
	h.Helper()
	h.waitFor(30*time.Second, "the rotation completes", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool { return n.keyStatus().Changing })
	})
}

// rotateKey replaces the key of n's cluster.
func (h *harness) rotateKey(n *node) {
	h.Helper()
	h.noError(n.Enrollment.RotateKey(h.Context(), operator))
	h.awaitRotation(n)
}

// The key is rotated while the nodes write, and gossip must see every node throughout.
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
		for _, n := range nodes {
			before := n.keyStatus().Using
			h.noError(n.Enrollment.RotateKey(ctx, operator))
			if err := n.Enrollment.RotateKey(ctx, operator); !errors.Is(err, enroll.ErrRotationInProgress) {
				h.Errorf("second RotateKey() = %v, want ErrRotationInProgress", err)
			}
			time.Sleep(3 * time.Second)
			h.awaitRotation(nodes...)
			for _, other := range nodes {
				if got := other.keyStatus().Using; got == before || got != n.keyStatus().Using {
					h.Errorf("node %d uses the key %s after the rotation from %s to %s", other.num, got, before, n.keyStatus().Using)
				}
			}
		}
		// New connections and restarted nodes use the new key too.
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

// Whoever has stolen the cluster key can act as a member. A rotation closes the thief's connections,
// and the key no longer opens new ones.
func TestRotationLocksOutTheOldKey(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.start(1)
		<-a.Ready()
		alerts := a.ExchangeListener()
		stolen := a.certificates()
		open := make(map[string]net.Conn)
		for _, protocol := range []string{transport.ProtocolRPC, transport.ProtocolRaft, transport.ProtocolExchange} {
			c, resp := h.dialHello(7, 1, protocol, stolen, "thief")
			if resp.Refused {
				h.Errorf("%s: refused before the key was rotated: %+v", protocol, resp)
			}
			open[protocol] = c
		}
		h.rotateKey(a)
		for protocol, c := range open {
			_ = c.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := io.Copy(io.Discard, c); err != nil {
				h.Errorf("%s: the connection is still open: %v", protocol, err)
			}
			_ = c.Close()
			if got := h.tryHello(7, 1, protocol, stolen, "thief"); !got.Refused || !strings.Contains(got.Why, "different cluster keys") {
				h.Errorf("%s: the response to the old key is %+v, want a refusal", protocol, got)
			}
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
		h.noError(rest[0].Enrollment.RotateKey(h.Context(), operator))
		time.Sleep(time.Minute)
		if k := rest[1].keyStatus(); !k.Changing || !slices.Equal(k.Waits, []string{stopped.Name()}) || !strings.Contains(k.Step, "accept") {
			h.Errorf("key status = %+v, want a rotation that waits for the stopped node to accept the key", k)
		}
		stopped = h.start(stopped.num, withToken(offlineToken()), withPeers(1, 2, 3))
		<-stopped.Ready()
		h.awaitRotation(append(rest, stopped)...)
		stopped.putSilence("back")
		stopAll(append(rest, stopped)...)
	})
}

// The key file of a single node that has lost its state is of a later revision than the new state.
func TestRotationAfterTheStateWasLost(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		for i := range 20 { // more entries than the new log will have
			n.putSilence(fmt.Sprint("lost-", i))
		}
		h.rotateKey(n)
		n.stop()
		h.damageLog(1, truncateFile)
		h.noError(os.Remove(filepath.Join(h.dir(1), datadir.StateFile)))
		n = h.start(1)
		defer n.stop()
		<-n.Ready()
		before := n.keyStatus().Using
		h.rotateKey(n)
		if n.keyStatus().Using == before || n.hasSilence("lost-0") {
			h.Errorf("key status = %+v, want another key than %s in a new state", n.keyStatus(), before)
		}
	})
}

// The cluster key does not expire.
func TestMachinesThatWereOffForYears(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		h.assertSameState(nodes...)
		stopAll(nodes...)
		time.Sleep(20 * year)
		for i := range nodes {
			nodes[i] = h.start(i+1, withPeers(1, 2, 3))
		}
		defer stopAll(nodes...)
		h.awaitOneCluster(20*time.Second, nodes...)
	})
}

const year = 365 * 24 * time.Hour

// A node whose key file is unreadable starts anyway, and takes the key from its state.
func TestNodeWithoutAReadableKeyStarts(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		h.assertSameState(nodes...)
		damaged := except(nodes, leaderOf(nodes...))[0]
		i := damaged.num
		damaged.stop()
		file := filepath.Join(h.dir(i), "credentials.json")
		if err := errors.Join(os.Remove(file), os.Mkdir(file, 0o700)); err != nil {
			h.Fatal(err)
		}
		restarted, err := h.open(i, withPeers(1, 2, 3))
		if err != nil {
			h.Errorf("Open() = %v, want success", err)
			stopAll(except(nodes, damaged)...)
			return
		}
		restarted.run()
		h.waitFor(20*time.Second, "the nodes are ready", func() bool { return restarted.isReady() && restarted.Peers.Quorum().Held })
		restarted.putSilence("again")
		if len(linesContaining(h.log(i), "Failed to read the cluster key")) == 0 {
			h.Errorf("the log does not report the problem:\n%s", h.log(i))
		}
		stopAll(append(except(nodes, damaged), restarted)...)
	})
}

// A node has enrolled, but the key is rotated before it joins. It must enroll again.
func TestNewNodeWithAnOldKeyEnrollsAgain(t *testing.T) {
	inBubble(t, func(h *harness) {
		a := h.startListing()
		h.copyKey(1, 2)
		h.rotateKey(a)
		b := h.start(2, withPeers(1))
		defer stopAll(a, b)
		h.awaitOneCluster(10*time.Second, a, b)
	})
}

// copyKey gives the key of one machine to another, as if a new node there had already enrolled.
func (h *harness) copyKey(from, to int) {
	h.Helper()
	h.noError(os.MkdirAll(h.dir(to), 0o700))
	h.writeFile(to, datadir.CredentialsFile, h.readFile(from, datadir.CredentialsFile))
}
