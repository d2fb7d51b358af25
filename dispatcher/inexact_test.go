//go:build !exact

package dispatcher_test

import "testing"

// fixSchedule does nothing in a plain test binary, so each run of a seed may try another order of simultaneous events.
func fixSchedule(*testing.T, uint64) {}
