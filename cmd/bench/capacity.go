package main

import "io"

// printCapacity prints what a Tocsin node needed for each company. It prints nothing if there are
// none.
func printCapacity(out io.Writer, companies []companyResult) error {
	if len(companies) == 0 {
		return nil
	}
	t := newTable(out, "Workload", "Silences", "Firing alerts", "CPU, cores",
		"Memory without file pages, MiB", "Peak resident, MiB", "Disk, MiB", "Written, GB a day", "Sent, GB a day")
	for _, c := range companies {
		cost := c.tocsin
		t.addRow(c.Title(), c.NumSilences(), c.NumAlerts(), cost.steadyCores,
			cost.anonymousMiB, cost.peakMiB, cost.diskMiB, cost.writtenGBPerDay, cost.sentGBPerDay)
	}
	return t.Flush()
}
