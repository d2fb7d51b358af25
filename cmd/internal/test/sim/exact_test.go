//go:build exact

package sim_test

import _ "unsafe" // for go:linkname

// exact is true in a binary from cmd/internal/test/sim/build, where a seed always gives the same
// run.
const exact = true

//go:linkname seedRuntime runtime.simSeed
func seedRuntime(seed uint64)

// enter assigns the calling goroutine to the process with the given hooks, or to no process if the
// argument is nil. It returns the previous hooks.
//
//go:linkname enter runtime.simEnter
func enter(*hooks) *hooks
