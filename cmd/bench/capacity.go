package main

import (
	"cmp"
	"io"
	"slices"
)

// printCapacity prints what a Tocsin node needed for each company, in the run with the highest peak
// of memory. It prints nothing if there are no companies.
func printCapacity(out io.Writer, companies []companyResult) error {
	if len(companies) == 0 {
		return nil
	}
	t := newTable(out, "Workload", "Silences", "Firing alerts", "CPU, cores",
		"Memory without file pages, MiB", "Peak resident, MiB", "Disk, MiB", "Written, GB a day", "Sent, GB a day")
	for _, c := range companies {
		cost := slices.MaxFunc(c.tocsin, func(a, b companyCost) int { return cmp.Compare(a.peakMiB, b.peakMiB) })
		t.addRow(c.Title(), c.NumSilences(), c.NumAlerts(), cost.steadyCores,
			cost.anonymousMiB, cost.peakMiB, cost.diskMiB, cost.writtenGBPerDay, cost.sentGBPerDay)
	}
	return t.Flush()
}
