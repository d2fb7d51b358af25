package chaos

import (
	"context"
	"errors"
	"time"

	"tocsin/cmd/internal/test/fault"
)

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
