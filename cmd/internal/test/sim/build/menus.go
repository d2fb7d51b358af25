package main

import "slices"

// menus returns the lists of faults that `make sim` cycles through: all faults (the empty list), the
// faults that expose each mutant, stalls, disk faults, and membership changes.
func menus() []string {
	out := []string{""}
	for _, m := range mutants {
		if mustViolate[m.name] != "I26" && !slices.Contains(out, m.faults) {
			out = append(out, m.faults)
		}
	}
	return append(out, "stall,late-conn,cut-leader", "disk-slow,disk-hang,disk-fail,power-cut", "join,leave,remove,absent,restore")
}
