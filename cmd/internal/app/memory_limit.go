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

// tuneGC keeps adjusting the garbage collector's target to suit the number of alerts, until ctx is
// done. It does nothing if GOGC is set.
func tuneGC(ctx context.Context, alerts func() int) {
	if os.Getenv("GOGC") != "" {
		return
	}
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for percent, running := 100, true; running; running = clock.Tick(ctx, time.Second) {
		metrics.Read(samples)
		if want := gcPercent(alerts(), samples[0].Value.Uint64()); want != percent {
			percent = want
			debug.SetGCPercent(percent)
		}
	}
}

// gcPercent returns the GOGC value to use, given the number of alerts and the size of the live
// heap. Go's default of 100 suits neither extreme. With many long-lived alerts, the process would
// use twice the memory that they need. With a small heap, a single burst of notifications would
// trigger ten collections.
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

// limitMemory sets GOMEMLIMIT to a fraction of the container's memory limit or, outside a
// container, of the machine's memory. It keeps refreshing the value until ctx is done. If neither
// amount is known, it sets no limit.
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
