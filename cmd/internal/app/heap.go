package app

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"tocsin/cluster/clock"
)

// paceCollector sets how far the heap may grow between two collections, until ctx ends. GOGC in
// the environment turns this off.
func paceCollector(ctx context.Context, alerts func() int) {
	if os.Getenv("GOGC") != "" {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for percent, running := 100, true; running; running = clock.Sleep(ctx, time.Second) {
		metrics.Read(live)
		if want := heapGrowth(alerts(), live[0].Value.Uint64()); want != percent {
			percent = want
			debug.SetGCPercent(percent)
		}
	}
}

// heapGrowth returns that growth in percent of the live bytes. Go's default is 100. Many alerts
// stay for hours, and would then take twice their size. A small heap would be collected ten
// times in a burst of notifications, to save a few megabytes.
func heapGrowth(alerts int, live uint64) int {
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
