//go:build linux

package chaos

import (
	"context"
	"errors"
	"net/http"

	"tocsin/cmd/internal/test/fault"
	"tocsin/cmd/internal/test/testkit"
)

// hungVolumes returns a scenario in which the storage of all nodes hangs, and the kernel drops its cached
// pages. Someone then looks at the history, which needs those pages.
func hungVolumes() Scenario {
	do := func(f func(*fault.Volume) error) func(context.Context, *Testbed) error {
		return func(_ context.Context, tb *Testbed) error { return tb.eachVolume(f) }
	}
	return Scenario{
		Name: "hung volume of all nodes, cached pages dropped", Plan: longPlan, Prepare: mountVolumes,
		// All nodes respond, so they bypass the ledger as with slow disks.
		Want: Want{Duplicates: 1, First: firstWithin(shortTiming.Wait + allSlowDisksDelay)},
		Steps: []Step{
			{faultStart, "hang the volumes", do((*fault.Volume).Hang)},
			{faultStart + 1, "drop the cached pages", dropPages},
			{faultStart + 1, "read the history", readHistory},
			{faultEnd - 5, "probe the nodes", probeNodes},
			{faultEnd, "resume the volumes", do((*fault.Volume).Resume)},
		},
	}
}

// mountVolumes puts each node's data on a volume.
func mountVolumes(_ context.Context, tb *Testbed) error {
	for _, n := range tb.Nodes {
		v, err := fault.MountVolume(n.Data())
		if err != nil {
			return err
		}
		tb.volumes = append(tb.volumes, v)
	}
	return nil
}

func (tb *Testbed) eachVolume(f func(*fault.Volume) error) (err error) {
	for _, v := range tb.volumes {
		err = errors.Join(err, f(v))
	}
	return err
}

func dropPages(_ context.Context, tb *Testbed) (err error) {
	for i, v := range tb.volumes {
		err = errors.Join(err, v.DropPages(tb.Nodes[i].PID()))
	}
	return err
}

// readHistory fails if a node can still respond with its history, because the fault is then not in effect.
func readHistory(ctx context.Context, tb *Testbed) error {
	return forEachNode(tb.Nodes, func(n *Node) error {
		if n.getWithoutSocket(ctx, "/api/tocsin/v1/deliveries") == nil {
			return errors.New(n.Host.Name + " still has its pages")
		}
		return nil
	})
}

// probeNodes fails if a process has stopped. The limit on delays may excuse that as machine load.
func probeNodes(ctx context.Context, tb *Testbed) error {
	return forEachNode(tb.Nodes, func(n *Node) error {
		return errors.Join(n.getWithoutSocket(ctx, "/-/healthy"), n.getWithoutSocket(ctx, "/metrics"))
	})
}

// getWithoutSocket requests a path over TCP, because the admin socket is on the volume.
func (n *Node) getWithoutSocket(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c := testkit.NewClientWithDialer(n.URL(), n.Host.Dial)
	defer c.Close()
	return c.DoJSON(ctx, http.MethodGet, path, nil, nil)
}
