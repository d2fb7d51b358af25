package gossip

import (
	"context"
	"sync"
	"time"

	"tocsin/dispatcher/loop"
)

// If UDP is blocked, memberlist falls back to TCP only for probes. Metadata changes then wait for
// the next push/pull, up to minutes later. Also, a node that misses one probe does not learn that
// it is suspected, and is declared dead before it can object. To compensate, this node runs a
// push/pull with each affected member every second.
const (
	fallbackInterval = time.Second
	// memberlist probes the members in turn. UDP counts as blocked once a member has not responded
	// for silentRounds rounds of probes, and for at least minSilence.
	silentRounds = 3
	minSilence   = 5 * time.Second
	// lostGracePeriod is how long the push/pulls continue with a lost member, since it may still be
	// alive.
	lostGracePeriod = time.Minute
)

func (g *Gossip) runTCPFallback(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	var busy sync.Map // addresses with a push/pull in progress
	for ctx.Err() == nil {
		for _, address := range g.withoutUDP() {
			if _, inProgress := busy.LoadOrStore(address, true); inProgress {
				continue
			}
			wg.Go(func() {
				defer busy.Delete(address)
				_, _ = g.list.Join([]string{address}) // runJoin logs failures
			})
		}
		loop.Tick(ctx, fallbackInterval)
	}
}

// withoutUDP returns the addresses of the members that do not respond to UDP pings.
func (g *Gossip) withoutUDP() (out []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	silence := max(minSilence, time.Duration(silentRounds*len(g.members))*g.opts.Timing.ProbeInterval)
	for _, m := range g.members {
		mayBeAlive := m.Alive || time.Since(m.Since) < lostGracePeriod
		if mayBeAlive && !m.Self && !g.isOtherCluster(m.Meta) && time.Since(m.Acked) > silence {
			out = append(out, m.Address)
		}
	}
	return out
}
