package main

import (
	"slices"
	"strings"
)

// menus returns the lists of faults that `make sim` cycles through: all faults (the empty list), the
// faults that expose each mutant, stalls, disk faults, and membership changes.
func menus() []string {
	out := []string{""}
	for _, m := range mutants {
		// The runs that check I29 are too long for that, and every list draws a few of them.
		if !strings.Contains(m.faults, "Test") && mustViolate[m.name] != "I29" && !slices.Contains(out, m.faults) {
			out = append(out, m.faults)
		}
	}
	return append(out, "stall,late-conn,cut-leader", "disk-slow,disk-hang,disk-fail,power-cut", "join,leave,remove,absent,restore")
}
