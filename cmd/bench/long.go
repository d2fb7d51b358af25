package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"tocsin/cmd/bench/load"
)

// fleet is alerts in a hundred parts. Every second the oldest part resolves and a new one fires.
type fleet struct {
	parts    []load.Alerts
	next     int
	replaced time.Time
}

func (f *fleet) grow() {
	const part = usual / 100
	f.parts = append(f.parts, load.Pods(f.next, part, time.Now()))
	f.next, f.replaced = f.next+part, time.Now()
}

// drive posts for d, and returns how many alerts a second that were. It posts as fast as the
// server answers for four fifths of the time, and pauses for the rest.
func (f *fleet) drive(r *rig, d time.Duration) int {
	began, posted := time.Now(), 0
	for time.Since(began) < d && r.ctx.Err() == nil {
		round := time.Now()
		if time.Since(f.replaced) >= time.Second {
			r.post(f.parts[0], 0)
			f.parts = f.parts[1:]
			f.grow()
		}
		for _, p := range f.parts {
			r.post(p, load.Lifetime)
			posted += p.Len
		}
		r.pause(time.Since(round) / 4)
	}
	return int(float64(posted) / time.Since(began).Seconds())
}

// long keeps one node at 80 % load for d, with alerts that come, are notified and resolve. It
// prints thirty times what the node holds.
func long(ctx context.Context, s setup, d time.Duration, out io.Writer) error {
	// Both are short, so that old alerts and history expire during the run.
	s.notify, s.flags = true, []string{"--alerts.gc-interval=1m", "--data.retention=5m"}
	return s.run(ctx, func(r *rig) {
		var f fleet
		for f.next < usual {
			f.grow()
		}
		const line = "%8v %9v %16v %13v %11v %11v %9v\n"
		fmt.Fprintf(out, line, "after", "alerts/s", "slowest page ms", "resident MiB", "goroutines", "open files", "disk MiB")
		for began := time.Now(); time.Since(began) < d && r.ctx.Err() == nil; {
			var rate int
			slowest := r.slowestPage(time.Second, func() { rate = f.drive(r, d/30) })
			h, err := r.node().Holdings(r.ctx)
			r.check(err)
			fmt.Fprintf(out, line, time.Since(began).Round(time.Second), rate, int(slowest), int(r.resident())>>20, h.Goroutines, h.Files, h.Disk>>20)
		}
	})
}
