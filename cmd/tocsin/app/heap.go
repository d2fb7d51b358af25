package app

import (
	"context"
	"os"
	"runtime/debug"
	"time"
)

// paceCollector keeps the heap close to what is in use while there are many alerts, until ctx
// ends. By default Go lets it double between two collections. That suits the garbage of
// requests, but alerts stay for hours, and would take twice their size. GOGC in the environment
// turns this off.
func paceCollector(ctx context.Context, alerts func() int) {
	const usual, tight, many = 100, 33, 20_000
	if os.Getenv("GOGC") != "" {
		return
	}
	for percent := usual; pauseFor(ctx, time.Second); {
		want := usual
		if alerts() >= many {
			want = tight
		}
		if want != percent {
			percent = want
			debug.SetGCPercent(percent)
		}
	}
}
