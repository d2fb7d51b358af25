package config_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// A node holds two configurations during a plan, and the garbage collector doubles that.
func TestMemoryPerRouteAndReceiver(t *testing.T) {
	const count, maxBytes = 500, 6500
	var routes, receivers strings.Builder
	for i := range count {
		fmt.Fprintf(&routes, "  - {receiver: r%d, matchers: [service=s%d, severity=~page|critical]}\n", i, i)
		fmt.Fprintf(&receivers, "- {name: r%d, webhook_configs: [{url: 'http://hooks.example/%d'}]}\n", i, i)
	}
	text := "route:\n  receiver: r0\n  routes:\n" + routes.String() + "receivers:\n" + receivers.String()
	c := load(t, text)
	with := liveBytes()
	runtime.KeepAlive(c)
	if got := (with - liveBytes()) / count; got > maxBytes {
		t.Errorf("a route with its own receiver keeps %d bytes, want at most %d", got, maxBytes)
	}
}

func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // pools keep their contents for one cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
