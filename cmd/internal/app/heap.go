package app

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"tocsin/cluster/clock"
)

// tuneGC adjusts the garbage collector's target to the number of alerts, until ctx is done. It does
// nothing if GOGC is set.
func tuneGC(ctx context.Context, alerts func() int) {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for percent, running := 100, true; running; running = clock.Sleep(ctx, time.Second) {
		metrics.Read(live)
		if want := gcPercent(alerts(), live[0].Value.Uint64()); want != percent {
			percent = want
			debug.SetGCPercent(percent)
		}
	}
}

// gcPercent returns the value of GOGC for a heap with live bytes. With Go's default of 100, a large
// number of long-lived alerts would take twice their size, and a small heap would be collected ten
// times in one burst of notifications.
func gcPercent(alerts int, live uint64) int {
	const manyAlerts, smallHeap = 20_000, 32 << 20
	switch {
	case alerts >= manyAlerts:
		return 25
	case live < smallHeap:
		return 200
	default:
		return 100
	}
}
