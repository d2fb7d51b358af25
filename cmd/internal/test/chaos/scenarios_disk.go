package chaos

import (
	"context"
	"errors"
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
func mountDisk(_ context.Context, w *Testbed) error {
	d, err := fault.MakeDisk(w.Nodes[0].Data(), diskSize)
	if err != nil {
		return err
	}
	w.disk = d
	return nil
}

func diskFaults() []diskFault {
	return []diskFault{
		{
			"full disk",
			func(_ context.Context, w *Testbed) error { return w.disk.Fill() },
			func(_ context.Context, w *Testbed) error { return w.disk.Free() },
		},
		{
			"hung disk",
			func(_ context.Context, w *Testbed) error { return w.disk.Freeze() },
			func(_ context.Context, w *Testbed) error { return w.disk.Thaw() },
		},
		{
			"failing fsync",
			func(_ context.Context, w *Testbed) error {
				return w.breakSyncs(fault.Sync{Errno: syscall.EIO}, w.Victim)
			},
			func(_ context.Context, w *Testbed) error { return w.restoreSyncs() },
		},
	}
}

// diskScenarios break the disk of one node.
func diskScenarios() []Scenario {
	var out []Scenario
	for _, f := range diskFaults() {
		for _, lead := range []bool{false, true} {
			// A claim that the node holds when its disk breaks must expire first.
			role, first := "follower", 12.0
			if lead {
				role, first = "leader", 15
			}
			out = append(out, Scenario{
				Name: f.name + " of the " + role, Plan: long, Prepare: mountDisk, Settle: pickFirstAs(lead), Want: clean(baseDelay + first),
				Steps: []Step{
					{faultStart, f.name, f.begin},
					{faultEnd, "repair the disk", f.end},
					// An operator restarts the node after repairing its disk.
					{faultEnd + 2, "restart the node if it has exited", func(_ context.Context, w *Testbed) error { return w.Victim.ensureRunning() }},
				},
			})
		}
	}
	return out
}

// breakSyncs makes the syncs of some nodes fail or stall until restoreSyncs.
func (w *Testbed) breakSyncs(how fault.Sync, of ...*Node) error {
	for _, n := range of {
		f, err := fault.FailSync(n.PID(), how)
		if err != nil {
			return err
		}
		w.syncs = append(w.syncs, f)
	}
	return nil
}

// restoreSyncs ends the faults of breakSyncs.
func (w *Testbed) restoreSyncs() (err error) {
	for _, f := range w.syncs {
		err = errors.Join(err, f.Stop())
	}
	w.syncs = nil
	return err
}

// slowDiskScenarios delay syncs. A write to the Raft log takes two syncs, and a follower responds
// to no heartbeat meanwhile. The leader's lease lasts a second, so the limit is half a second per
// sync on both followers.
func slowDiskScenarios() []Scenario {
	victim := func(w *Testbed) []*Node { return []*Node{w.Victim} }
	all := func(w *Testbed) []*Node { return w.Nodes }
	slow := func(name string, delay time.Duration, pick func(context.Context, *Testbed) error, of func(*Testbed) []*Node, want Want) Scenario {
		return Scenario{Name: name, Plan: long, Settle: pick, Want: want, Steps: []Step{
			{faultStart, "slow syncs", func(_ context.Context, w *Testbed) error { return w.breakSyncs(fault.Sync{Delay: delay}, of(w)...) }},
			{faultEnd, "fast syncs", func(_ context.Context, w *Testbed) error { return w.restoreSyncs() }},
		}}
	}
	// If claims take longer than their timeout, nodes send without them after the grace period (I10),
	// and a claim that was granted too late may have to expire first (I12).
	degraded := Want{PerState: 2, First: within(baseDelay + 17.5 + 12)}
	return []Scenario{
		slow("slow fsync (1 s) of the follower", time.Second, pickFollower, victim, clean(baseDelay+12)),
		slow("slow fsync (1 s) of the leader", time.Second, pickLeader, victim, degraded),
		slow("slow fsync (0.1 s) of all nodes", 100*time.Millisecond, nil, all, clean(baseDelay+12)),
		slow("slow fsync (0.45 s) of all nodes", 450*time.Millisecond, nil, all, degraded),
		slow("slow fsync (1 s) of all nodes", time.Second, nil, all, degraded),
	}
}
