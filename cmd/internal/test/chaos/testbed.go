package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// Host counts, and the last bytes of the hosts' addresses. The nodes are 1, 2 and 3.
const (
	nodes        = 3
	sources      = 2
	sourceHost   = 11 // and 12
	sinkHost     = 21
	balancerHost = 31

	sinkPort = 8080
)

// Testbed holds the network, hosts and processes of one run.
type Testbed struct {
	Sys      System
	Workload Workload
	Net      *Switch
	Nodes    []*Node
	Sources  []*Source
	Sink     *testkit.Sink
	// Victim is the target of the scenario's faults, once it has been picked.
	Victim *Node

	hosts    map[byte]*Host
	balancer *balancer
	control  *control
	noise    noise // read only after the run
	zero     time.Time
	timing   Timing
	disk     *fault.Disk        // the first node's dedicated disk, or nil
	syncs    []*fault.SyncFault // faults in effect
	clocks   map[*Node]*fault.Clock
	trapped  atomic.Bool

	mu     sync.Mutex
	events []string
}

// Timing holds group_wait and group_interval, in seconds.
type Timing struct{ Wait, Interval float64 }

// newTestbed creates the hosts and prepares the nodes. prefix makes the namespace names unique. The
// caller must call close, even after an error.
func newTestbed(ctx context.Context, sys System, prefix, dir, logs string) (*Testbed, error) {
	w := &Testbed{Sys: sys, Net: newSwitch(), hosts: map[byte]*Host{}, clocks: map[*Node]*fault.Clock{}, timing: Timing{Wait: 2, Interval: groupInterval}}
	names := map[byte]string{1: "n1", 2: "n2", 3: "n3", sourceHost: "s1", sourceHost + 1: "s2", sinkHost: "sink", balancerHost: "lb"}
	var all []byte
	for last := range names {
		all = append(all, last)
	}
	for last, name := range names {
		h, err := w.Net.newHost(ctx, prefix, name, last, all)
		if err != nil {
			return w, err
		}
		w.hosts[last] = h
	}
	l, err := w.hosts[sinkHost].Listen(sinkPort)
	if err != nil {
		return w, err
	}
	w.Sink = testkit.NewSinkOn("hook", l)
	members := []*Host{w.hosts[1], w.hosts[2], w.hosts[3]}
	for _, h := range members {
		n, err := newNode(h, sys, filepath.Join(dir, h.Name), members, logs)
		if err != nil {
			return w, err
		}
		w.Nodes = append(w.Nodes, n)
	}
	return w, nil
}

// close kills all processes and removes the network.
func (w *Testbed) close() {
	if w.disk != nil {
		_ = w.disk.Thaw() // processes on a frozen disk cannot exit; Close reports errors
	}
	_ = w.restoreSyncs() // the faults end with the processes anyway
	for _, n := range w.Nodes {
		n.close()
	}
	if w.disk != nil {
		if err := w.disk.Close(); err != nil {
			w.Logf("close the disk: %v", err)
		}
	}
	if w.balancer != nil {
		w.balancer.close()
	}
	if w.control != nil {
		w.control.close()
	}
	if w.Sink != nil {
		w.Sink.Close()
	}
	w.Net.close()
	for _, h := range w.hosts {
		h.remove()
	}
}

// Now returns the time of the run in seconds, or -1 before the workload starts.
func (w *Testbed) Now() float64 {
	if w.zero.IsZero() {
		return -1
	}
	return time.Since(w.zero).Seconds()
}

// Logf records an event for the report.
func (w *Testbed) Logf(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, fmt.Sprintf("%s %7.2f ", time.Now().Format("15:04:05.000"), w.Now())+fmt.Sprintf(format, args...))
}

// configText returns the nodes' configuration.
func (w *Testbed) configText() string {
	return fmt.Sprintf(`route:
  receiver: hook
  group_by: [alertname]
  group_wait: %gs
  group_interval: %gs
  repeat_interval: 4h
receivers:
- name: hook
  webhook_configs:
  - url: http://%s:%d/hook
`, w.timing.Wait, w.timing.Interval, addr(sinkHost), sinkPort)
}

// launch starts the nodes and waits until they form a cluster.
func (w *Testbed) launch(ctx context.Context) error {
	for _, n := range w.Nodes {
		if err := os.WriteFile(n.Config(), []byte(w.configText()), 0o600); err != nil {
			return err
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return w.awaitFormed(ctx, 90*time.Second)
}

// Each calls do concurrently for each node.
func Each(list []*Node, do func(*Node) error) error {
	errs := make([]error, len(list))
	var all sync.WaitGroup
	for i, n := range list {
		all.Go(func() { errs[i] = do(n) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// Isolate sets the links between n and all other nodes to l, in both directions.
func (w *Testbed) Isolate(n *Node, l Link) {
	for _, o := range w.Others(n) {
		w.Net.SetBoth(n.Octet, o.Octet, l)
	}
}

// Mesh sets all links between nodes to l.
func (w *Testbed) Mesh(l Link) {
	for _, n := range w.Nodes {
		w.Isolate(n, l)
	}
}

// SetSourceLinks sets the links between all sources and n to l.
func (w *Testbed) SetSourceLinks(n *Node, l Link) {
	for i := range byte(sources) {
		w.Net.SetBoth(sourceHost+i, n.Octet, l)
	}
}
