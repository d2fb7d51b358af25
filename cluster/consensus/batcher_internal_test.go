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
	const writeTime = time.Millisecond
	for _, c := range []struct {
		name        string
		secondBatch int             // number of proposals that arrive while the first batch is written
		thirdBatch  []int           // command counts of the proposals that arrive while the second batch is written
		wantStarts  []time.Duration // start times of the batches
	}{
		{"after a small batch", busyBatch - 1, []int{1}, []time.Duration{0, writeTime, 2 * writeTime}},
		{"after a busy batch", busyBatch, []int{1}, []time.Duration{0, writeTime, writeTime + commitDelay}},
		{"full batch after a busy batch", busyBatch, []int{command.MaxCommands, 1}, []time.Duration{0, writeTime, 2 * writeTime, writeTime + commitDelay}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var starts []time.Duration
			began := time.Now()
			b := newBatcher(t.Context(), 1, func(context.Context, []command.Part) (reply, error) {
				starts = append(starts, time.Since(began))
				time.Sleep(writeTime)
				return reply{}, errNotLeader
			})
			var proposers sync.WaitGroup
			propose := func(commands ...int) {
				for _, n := range commands {
					proposers.Go(func() { _, _ = b.submit(t.Context(), proposal{cmds: make([]command.Command, n)}) })
					synctest.Wait()
				}
			}
			propose(slices.Repeat([]int{1}, 1+c.secondBatch)...)
			time.Sleep(writeTime * 3 / 2)
			propose(c.thirdBatch...)
			proposers.Wait()
			b.close()
			if !slices.Equal(starts, c.wantStarts) {
				t.Errorf("%s: batches start at %v, want %v", c.name, starts, c.wantStarts)
			}
		})
	}
}
