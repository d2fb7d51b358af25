package consensus

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/command"
)

// Only the batch that follows a busy batch is delayed, and only if it is not full.
func TestCommitDelay(t *testing.T) {
	const write = time.Millisecond
	for _, c := range []struct {
		name       string
		second     int             // proposals that arrive while the first batch is written
		third      []int           // command counts of the proposals that arrive during the second
		wantStarts []time.Duration // start times of the batches
	}{
		{"quiet", busyBatch - 1, []int{1}, []time.Duration{0, write, 2 * write}},
		{"busy", busyBatch, []int{1}, []time.Duration{0, write, write + commitDelay}},
		{"full", busyBatch, []int{command.MaxCommands, 1}, []time.Duration{0, write, 2 * write, write + commitDelay}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var starts []time.Duration
			began := time.Now()
			b := newBatcher(t.Context(), 1, func(context.Context, []command.Part) (reply, error) {
				starts = append(starts, time.Since(began))
				time.Sleep(write)
				return reply{}, errNotLeader
			})
			var proposers sync.WaitGroup
			propose := func(commands ...int) {
				for _, n := range commands {
					proposers.Go(func() { _, _ = b.submit(t.Context(), proposal{cmds: make([]command.Command, n)}) })
					synctest.Wait()
				}
			}
			propose(slices.Repeat([]int{1}, 1+c.second)...)
			time.Sleep(write * 3 / 2)
			propose(c.third...)
			proposers.Wait()
			b.close()
			if !slices.Equal(starts, c.wantStarts) {
				t.Errorf("%s: batches start at %v, want %v", c.name, starts, c.wantStarts)
			}
		})
	}
}
