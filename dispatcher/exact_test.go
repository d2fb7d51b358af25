//go:build exact

package dispatcher_test

import (
	"testing"
	"testing/cryptotest"
	_ "unsafe" // for go:linkname
)

//go:linkname seedRuntime runtime.simSeed
func seedRuntime(seed uint64)

// fixSchedule lets the seed decide the order of simultaneous timers, of the cases of a select and of maps, until the
// test ends. That needs a binary from cmd/internal/test/sim/build, with one thread and no garbage collection.
func fixSchedule(t *testing.T, seed uint64) {
	cryptotest.SetGlobalRandom(t, seed)
	seedRuntime(seed | 1) // zero would restore the runtime's own randomness
	t.Cleanup(func() { seedRuntime(0) })
}
