//go:build exact

package sim_test

import _ "unsafe" // for go:linkname

// exact: this binary was made by cmd/internal/test/sim/build, and a seed gives the
// same run every time.
const exact = true

//go:linkname seedRuntime runtime.simSeed
func seedRuntime(seed uint64)

// enter makes the calling goroutine one of the process with these hooks, or of none, and returns the
// hooks that it had.
//
//go:linkname enter runtime.simEnter
func enter(*hooks) *hooks
