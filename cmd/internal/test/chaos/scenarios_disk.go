//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"tocsin/cmd/internal/test/fault"
)

// diskSize is the size of a node's dedicated disk. The image is sparse.
const diskSize = 256 << 20

// diskFault is a fault of the victim's disk.
type diskFault struct {
	name       string
	begin, end func(context.Context, *Testbed) error
}

// mountDisk puts the first node's data on a dedicated disk.
func mountDisk(_ context.Context, tb *Testbed) error {
	d, err := fault.MakeDisk(tb.Nodes[0].Data(), diskSize)
	if err != nil {
		return err
	}
	tb.disk = d
	return nil
}

func diskFaults() []diskFault {
	return []diskFault{
		{
			"full disk",
			func(_ context.Context, tb *Testbed) error { return tb.disk.Fill() },
			func(_ context.Context, tb *Testbed) error { return tb.disk.Free() },
		},
		{
			"hung disk",
			func(_ context.Context, tb *Testbed) error { return tb.disk.Freeze() },
			func(_ context.Context, tb *Testbed) error { return tb.disk.Thaw() },
		},
		{
			"failing fsync",
			func(_ context.Context, tb *Testbed) error {
				return tb.breakSyncs(fault.Sync{Errno: syscall.EIO}, tb.Victim)
			},
			func(_ context.Context, tb *Testbed) error { return tb.restoreSyncs() },
		},
	}
}

// diskScenarios returns the scenarios that break the disk of one node.
func diskScenarios() []Scenario {
	var out []Scenario
	for _, f := range diskFaults() {
		for _, asLeader := range []bool{false, true} {
			// If the node holds a claim when its disk breaks, the other nodes must wait for that
			// claim to expire.
			role, extraDelay := "follower", 12.0
			if asLeader {
				role, extraDelay = "leader", 15
			}
			out = append(out, Scenario{
				Name: f.name + " of the " + role, Plan: longPlan, Prepare: mountDisk, Arrange: pickFirstNodeAs(asLeader), Want: noAnomalies(baseDelay + extraDelay),
				Steps: []Step{
					{faultStart, f.name, f.begin},
					{faultEnd, "repair the disk", f.end},
					// An operator restarts the node after repairing its disk.
					{faultEnd + 2, "restart the node if it has exited", func(_ context.Context, tb *Testbed) error { return tb.Victim.ensureRunning() }},
				},
			})
		}
	}
	return out
}

// breakSyncs makes the syncs of the given nodes fail or stall until restoreSyncs is called.
func (tb *Testbed) breakSyncs(syncFault fault.Sync, targets ...*Node) error {
	for _, n := range targets {
		f, err := fault.FailSync(n.PID(), syncFault)
		if err != nil {
			return err
		}
		tb.syncs = append(tb.syncs, f)
	}
	return nil
}

// restoreSyncs ends the faults of breakSyncs.
func (tb *Testbed) restoreSyncs() (err error) {
	for _, f := range tb.syncs {
		err = errors.Join(err, f.Stop())
	}
	tb.syncs = nil
	return err
}

// How many seconds slow disks may add to a first notification outside a burst.
const (
	// oneSlowDiskDelay applies if the other two nodes have fast disks.
	oneSlowDiskDelay = 7.5
	// allSlowDisksDelay applies if Raft is too slow on all nodes. It is the limit of I10 for the
	// first rank: the claim timeout, the grace period and a second.
	allSlowDisksDelay = 3 + 17.5 + 1
)

// slowDiskScenarios returns the scenarios that delay syncs. A write to the Raft log takes two
// syncs, during which a follower does not respond to heartbeats. The leader's lease lasts a second,
// so the leader loses its quorum if a sync takes more than half a second on both followers.
func slowDiskScenarios() []Scenario {
	victim := func(tb *Testbed) []*Node { return []*Node{tb.Victim} }
	all := func(tb *Testbed) []*Node { return tb.Nodes }
	slow := func(name string, delay time.Duration, pick func(context.Context, *Testbed) error, targets func(*Testbed) []*Node, want Want) Scenario {
		return Scenario{Name: name, Plan: longPlan, Arrange: pick, Want: want, Steps: []Step{
			{faultStart, "slow syncs", func(_ context.Context, tb *Testbed) error {
				return tb.breakSyncs(fault.Sync{Delay: delay}, targets(tb)...)
			}},
			{faultEnd, "fast syncs", func(_ context.Context, tb *Testbed) error { return tb.restoreSyncs() }},
		}}
	}
	// While all nodes respond, the first node bypasses a slow ledger (I10). Another node may be granted
	// a claim before it learns of that (I2). Resolved notifications wait longer for the ledger, so
	// several can be in that race when the disk recovers, and their repeats may have a new ID (I3).
	bypassed := Want{Duplicates: 3, SameID: true, RepeatedEndsFrom: faultEnd, First: firstWithin(baseDelay + oneSlowDiskDelay)}
	allSlow := Want{Duplicates: 1, First: firstWithin(shortTiming.Wait + allSlowDisksDelay)}
	leader := slow("slow fsync (1 s) of the leader", time.Second, pickLeader, victim, bypassed)
	burst := slow("burst of 1,000 groups, slow fsync (1 s) of the leader", time.Second, pickLeader, victim, Want{Duplicates: 10})
	leader.Alone, burst.Alone = true, true
	burst.Workload = func(p Plan) Workload {
		w := p.Workload()
		for i := range 1000 {
			w.add(fmt.Sprintf("burst%03d", i), i%sourceCount, Span{faultStart + 2, forever}, false, forever)
		}
		return w
	}
	return []Scenario{
		slow("slow fsync (1 s) of the follower", time.Second, pickFollower, victim, noAnomalies(baseDelay+oneSlowDiskDelay)),
		leader,
		slow("slow fsync (0.1 s) of all nodes", 100*time.Millisecond, nil, all, noAnomalies(baseDelay+12)),
		slow("slow fsync (0.45 s) of all nodes", 450*time.Millisecond, nil, all, allSlow),
		slow("slow fsync (1 s) of all nodes", time.Second, nil, all, allSlow),
		burst,
	}
}
