package app

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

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
