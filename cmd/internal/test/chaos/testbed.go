//go:build linux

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

// The numbers of hosts, and the last bytes of their addresses. The nodes' addresses end in 1, 2 and
// 3.
const (
	nodeCount    = 3
	sourceCount  = 2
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

	hosts     map[byte]*Host
	balancer  *balancer
	control   *control
	noise     noise // read only after the run
	startTime time.Time
	disk      *fault.Disk        // the first node's dedicated disk, or nil
	volumes   []*fault.Volume    // the nodes' volumes, if they have any
	syncs     []*fault.SyncFault // faults in effect
	clocks    map[*Node]*fault.Clock
	trapped   atomic.Bool

	mu     sync.Mutex
	events []string
}

// newTestbed creates the hosts and prepares the nodes. prefix makes the namespace names unique. The
// caller must call close, even after an error.
func newTestbed(ctx context.Context, sys System, prefix, dir, logs string) (*Testbed, error) {
	tb := &Testbed{Sys: sys, Net: newSwitch(), hosts: map[byte]*Host{}, clocks: map[*Node]*fault.Clock{}}
	tb.Workload.Timing = shortTiming // a scenario replaces the workload
	names := map[byte]string{1: "n1", 2: "n2", 3: "n3", sourceHost: "s1", sourceHost + 1: "s2", sinkHost: "sink", balancerHost: "lb"}
	var all []byte
	for octet := range names {
		all = append(all, octet)
	}
	for octet, name := range names {
		h, err := tb.Net.newHost(ctx, prefix, name, octet, all)
		if err != nil {
			return tb, err
		}
		tb.hosts[octet] = h
	}
	l, err := tb.hosts[sinkHost].Listen(sinkPort)
	if err != nil {
		return tb, err
	}
	tb.Sink = testkit.NewSinkOn("hook", l)
	members := []*Host{tb.hosts[1], tb.hosts[2], tb.hosts[3]}
	for _, h := range members {
		n, err := newNode(h, sys, filepath.Join(dir, h.Name), members, logs)
		if err != nil {
			return tb, err
		}
		tb.Nodes = append(tb.Nodes, n)
	}
	return tb, nil
}

// close kills all processes and removes the network.
func (tb *Testbed) close() {
	if tb.disk != nil {
		_ = tb.disk.Thaw() // processes on a frozen disk cannot exit; Close reports errors
	}
	_ = tb.eachVolume((*fault.Volume).Resume) // likewise
	_ = tb.restoreSyncs()                     // the faults end with the processes anyway
	for _, n := range tb.Nodes {
		n.close()
	}
	if tb.disk != nil {
		if err := tb.disk.Close(); err != nil {
			tb.Logf("close the disk: %v", err)
		}
	}
	if err := tb.eachVolume((*fault.Volume).Close); err != nil {
		tb.Logf("close the volumes: %v", err)
	}
	if tb.balancer != nil {
		tb.balancer.close()
	}
	if tb.control != nil {
		tb.control.close()
	}
	if tb.Sink != nil {
		tb.Sink.Close()
	}
	tb.Net.close()
	for _, h := range tb.hosts {
		h.remove()
	}
}

// Now returns the seconds since the start of the workload, or -1 before the workload starts.
func (tb *Testbed) Now() float64 {
	if tb.startTime.IsZero() {
		return -1
	}
	return time.Since(tb.startTime).Seconds()
}

// Logf records an event for the report.
func (tb *Testbed) Logf(format string, args ...any) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.events = append(tb.events, fmt.Sprintf("%s %7.2f ", time.Now().Format("15:04:05.000"), tb.Now())+fmt.Sprintf(format, args...))
}

// configText returns the nodes' configuration.
func (tb *Testbed) configText() string {
	return fmt.Sprintf(`route:
  receiver: hook
  group_by: [alertname]
  group_wait: %gs
  group_interval: %gs
  repeat_interval: 4h
  routes:
  - matchers: ['send_resolved="false"']
    receiver: firing-only
receivers:
- name: hook
  webhook_configs:
  - url: http://%[3]s:%[4]d/hook
- name: firing-only
  webhook_configs:
  - url: http://%[3]s:%[4]d/firing-only
    send_resolved: false
`, tb.Workload.Timing.Wait, tb.Workload.Timing.Interval, addr(sinkHost), sinkPort)
}

// launch starts the nodes and waits until they form a cluster.
func (tb *Testbed) launch(ctx context.Context) error {
	for _, n := range tb.Nodes {
		if err := os.WriteFile(n.Config(), []byte(tb.configText()), 0o600); err != nil {
			return err
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return tb.awaitFormed(ctx, 90*time.Second)
}

// forEachNode calls f concurrently for each node.
func forEachNode(nodes []*Node, f func(*Node) error) error {
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { errs[i] = f(n) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// Isolate sets the links between n and all other nodes to l, in both directions.
func (tb *Testbed) Isolate(n *Node, l Link) {
	for _, o := range tb.OtherNodes(n) {
		tb.Net.SetBoth(n.Host.Octet, o.Host.Octet, l)
	}
}

// SetNodeLinks sets all links between nodes to l.
func (tb *Testbed) SetNodeLinks(l Link) {
	for _, n := range tb.Nodes {
		tb.Isolate(n, l)
	}
}

// SetSourceLinks sets the links between all sources and n to l.
func (tb *Testbed) SetSourceLinks(n *Node, l Link) {
	for i := range byte(sourceCount) {
		tb.Net.SetBoth(sourceHost+i, n.Host.Octet, l)
	}
}
