//go:build !exact

package sim_test

// exact is false in a plain test binary, where a seed determines only the schedule.
const exact = false

func seedRuntime(uint64) {}

func enter(*hooks) *hooks { return nil }
