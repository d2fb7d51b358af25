package firstgc

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func gcPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// collect runs collections until the postponement has ended, and returns the percentage. Cleanups run on their
// own goroutine, so nothing else can wait for one.
func collect() uint64 {
	for i := 0; i < 1000 && gcPercent() == startPercent; i++ {
		runtime.GC()
	}
	return gcPercent()
}

func TestOnlyFirstCollectionIsPostponed(t *testing.T) {
	collect() // ends the postponement of init
	defer debug.SetGCPercent(debug.SetGCPercent(80))
	postpone()
	if got := gcPercent(); got != startPercent {
		t.Errorf("before a collection: percentage = %d, want %d", got, startPercent)
	}
	if got := collect(); got != 80 {
		t.Errorf("after a collection: percentage = %d, want 80", got)
	}

	debug.SetGCPercent(50)
	if restore(80); gcPercent() != 50 {
		t.Errorf("after the program has set 50: percentage = %d, want 50", gcPercent())
	}
}
