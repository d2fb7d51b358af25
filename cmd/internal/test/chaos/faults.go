package chaos

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"tocsin/cmd/internal/test/fault"
)

// diskSize is the size of a node's dedicated disk. The image is sparse.
const diskSize = 256 << 20

// pickFirstAs makes the first node the victim, and makes it the leader or a follower. Alertmanager
// has no leader, so lead is ignored for it.
func pickFirstAs(lead bool) func(context.Context, *Testbed) error {
	return func(ctx context.Context, w *Testbed) error {
		w.Victim = w.Nodes[0]
		if w.Sys.Name != Tocsin {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		for {
			leader, err := w.Leader(ctx)
			if err == nil && (leader == w.Victim) == lead {
				return nil
			}
			if err == nil {
				next := w.Nodes[0]
				if !lead {
					next = w.Nodes[1]
				}
				err = w.transferLeadership(ctx, leader, next)
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("make n1 lead (%v): %w", lead, err)
			case <-time.After(200 * time.Millisecond):
			}
		}
	}
}

func (w *Testbed) transferLeadership(ctx context.Context, from, to *Node) error {
	v, err := to.view(ctx)
	if err != nil {
		return err
	}
	return from.Do(ctx, "POST", "/api/tocsin/v1/raft/transfer-leadership", map[string]string{"id": v.name}, nil)
}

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

// clockScenarios step wall clocks.
func clockScenarios() []Scenario {
	var out []Scenario
	for _, lead := range []bool{false, true} {
		for _, by := range []time.Duration{time.Hour, -time.Hour} {
			role := "follower"
			if lead {
				role = "leader"
			}
			out = append(out, Scenario{
				Name: fmt.Sprintf("wall clock of the %s stepped by %+.0f h, and back", role, by.Hours()),
				Plan: long, Settle: pickFirstAs(lead), Want: clean(baseDelay + 0.5),
				Steps: []Step{
					{faultStart, "step the clock", func(_ context.Context, w *Testbed) error { return w.stepClock(w.Victim, by) }},
					{faultEnd, "step it back", func(_ context.Context, w *Testbed) error { return w.stepClock(w.Victim, 0) }},
				},
			})
		}
	}
	return append(out, Scenario{
		Name: "wall clocks minutes apart", Plan: long, Want: clean(baseDelay + 0.5),
		Settle: func(_ context.Context, w *Testbed) error {
			if err := w.stepClock(w.Nodes[0], 3*time.Minute); err != nil {
				return err
			}
			return w.stepClock(w.Nodes[1], -2*time.Minute)
		},
	})
}

// stepClock sets the offset of a node's wall clock.
func (w *Testbed) stepClock(n *Node, by time.Duration) error {
	c := w.clocks[n]
	if c == nil {
		var err error
		if c, err = fault.OpenClock(n.PID()); err != nil {
			return err
		}
		w.clocks[n] = c
	}
	return c.Step(by)
}

// frozenBefore freezes the next sender after it has decided to send but before it has connected,
// and resumes it later.
func frozenBefore(pause float64, workload func(Plan) Workload) Scenario {
	return Scenario{
		Name: "sender frozen 40 s before a send", Plan: Plan{From: faultStart, To: faultStart + pause + 6}, Workload: workload, Want: clean(baseDelay + 12),
		// Force a new connection for every notification.
		Prepare: func(_ context.Context, w *Testbed) error { w.Sink.DisableKeepAlives(); return nil },
		Steps: []Step{
			step(faultStart, "the next sender freezes when it connects", func(w *Testbed) {
				w.Net.Watch(func(from, to byte, frame []byte) {
					if to == sinkHost && from <= nodes && isSYN(frame) && !w.trapped.Swap(true) {
						w.Victim = w.Nodes[from-1]
						w.Logf("%s connects", w.Victim.Name)
						w.Net.Set(from, to, Link{Cut: true})
						if err := fault.Pause(w.Victim.PID()); err != nil {
							w.Logf("pause: %v", err)
						}
					}
				})
			}),
			{faultStart + pause + 6, "wake", func(_ context.Context, w *Testbed) error {
				if !w.trapped.Load() {
					return fmt.Errorf("no node sent a notification")
				}
				w.Net.Heal()
				return fault.Resume(w.Victim.PID())
			}},
		},
	}
}

// hostScenarios inject disk and clock faults.
func hostScenarios() []Scenario {
	return slices.Concat(diskScenarios(), slowDiskScenarios(), clockScenarios())
}
