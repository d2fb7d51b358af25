package main

import "io"

// printCapacity prints what a Tocsin node needed for each company. It prints nothing if there are
// none.
func printCapacity(out io.Writer, companies []companyResult) error {
	if len(companies) == 0 {
		return nil
	}
	t := newTable(out, "Teams", "Silences", "Firing alerts", "CPU, cores", "Memory, MiB", "Peak memory, MiB", "Disk, MiB")
	for _, c := range companies {
		cost := c.tocsin
		t.addRow(c.Teams, c.NumSilences(), c.NumAlerts(), cost.steadyCores, cost.residentMiB, cost.peakMiB, cost.diskMiB)
	}
	return t.Flush()
}
