package app

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"tocsin/cluster/clock"
)

// tuneGC adjusts the garbage collector's target to the number of alerts, until ctx is done. It does
// nothing if GOGC is set.
func tuneGC(ctx context.Context, alerts func() int) {
	if os.Getenv("GOGC") != "" {
		return
	}
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for percent, running := 100, true; running; running = clock.Sleep(ctx, time.Second) {
		metrics.Read(samples)
		if want := gcPercent(alerts(), samples[0].Value.Uint64()); want != percent {
			percent = want
			debug.SetGCPercent(percent)
		}
	}
}

// gcPercent returns the value of GOGC for a number of alerts and a live heap of liveBytes. With
// Go's default of 100, a large number of long-lived alerts would take twice their size, and a small
// heap would be collected ten times in one burst of notifications.
func gcPercent(alerts int, liveBytes uint64) int {
	const manyAlerts, smallHeap = 20_000, 32 << 20
	switch {
	case alerts >= manyAlerts:
		return 25
	case liveBytes < smallHeap:
		return 200
	default:
		return 100
	}
}

// limitMemory sets GOMEMLIMIT to a fraction of the container's memory, or else the machine's, and
// refreshes it until ctx is done. If neither is known, it sets no limit.
func limitMemory(ctx context.Context, s Settings, logger *slog.Logger) {
	limit, err := memlimit.Set(
		memlimit.WithRatio(s.MemLimitRatio),
		memlimit.WithRefreshInterval(ctx, s.MemLimitRefresh),
		memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)),
	)
	if err != nil {
		logger.Warn("Failed to set GOMEMLIMIT; set it in the environment instead", "err", err)
		return
	}
	logger.Info("GOMEMLIMIT is set", "limit", fmt.Sprintf("%d MiB", limit>>20), "ratio", s.MemLimitRatio)
}
