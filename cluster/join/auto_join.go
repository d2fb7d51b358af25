package join

import (
	"context"
	"time"

	"tocsin/cluster/clock"
	"tocsin/cluster/datadir"
	"tocsin/fsm/model"
)

const (
	// autoJoinInterval is how often a node checks whether it should join its peers. The interval
	// doubles after each refusal, up to maxAutoJoinInterval.
	autoJoinInterval    = 2 * time.Second
	maxAutoJoinInterval = 30 * time.Second
	// autoJoinPatience is how long a node waits for another single node to join it, before it joins
	// that node instead.
	autoJoinPatience = 45 * time.Second
)

// autoJoin begins a join once this node is the only member of its cluster, and a configured peer
// belongs to another cluster that admits it. It returns when the join has begun or ctx ends.
func (j *Joiner) autoJoin(ctx context.Context) {
	var foundAt time.Time
	var lastRefusal string
	for wait, attempt := autoJoinInterval, 0; clock.Sleep(ctx, wait); attempt++ {
		other, found := j.opts.Members.FindOtherCluster(ctx)
		if !found {
			foundAt, wait = time.Time{}, autoJoinInterval
			continue
		}
		// The patience begins only when the other node is able to join. A stranded member with an old
		// state is not, until it has continued alone.
		if foundAt.IsZero() || !other.MayJoinUs {
			foundAt = time.Now()
		}
		if other.MayJoinUs && time.Since(foundAt) < autoJoinPatience {
			continue
		}
		address := other.Addresses[attempt%len(other.Addresses)]
		err := j.beginAutomatic(ctx, address)
		if err == nil || ctx.Err() != nil {
			return
		}
		if err.Error() != lastRefusal {
			j.opts.Logger.Warn("Failed to join the cluster of a configured peer; both clusters notify", "address", address, "err", err)
		}
		lastRefusal, wait = err.Error(), min(2*wait, maxAutoJoinInterval)
	}
}

// beginAutomatic performs step 1 of a join, unless an operator has just done so.
func (j *Joiner) beginAutomatic(ctx context.Context, address string) error {
	select {
	case j.busy <- struct{}{}:
		defer func() { <-j.busy }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if j.state.current().Phase == datadir.JoinAdmitted {
		return nil
	}
	_, err := j.begin(ctx, model.JoinRequest{Address: address, Automatic: true})
	return err
}
