package migrate

import "slices"

// Check reports what would change if Tocsin replaced the Alertmanager, most severe finding first.
func Check(f *Alertmanager) []Finding {
	var list findings
	for _, m := range f.Missing {
		list.add(Todo, "reading", "", "%s", m)
	}
	if f.Version != "" {
		list.add(Same, "version", "", "found Alertmanager %s; Tocsin implements the API v2, flags, configuration and templates of 0.35", f.Version)
	}
	list.checkFlags(f)
	list.checkConfig(f)
	list.checkState(f)
	slices.SortStableFunc(list, func(a, b Finding) int { return int(b.Level) - int(a.Level) })
	return list
}

// checkState reports on the silences and the cluster size of a running Alertmanager.
func (list *findings) checkState(f *Alertmanager) {
	if f.Version == "" {
		return
	}
	if f.Silences > 0 {
		list.add(Same, "silences", "", "active or pending silences: %d; the first start imports them with their IDs from the data directory, along with the notification log, so no one is notified twice", f.Silences)
	}
	switch {
	case f.Members == 2:
		list.add(Todo, "cluster", "add a third node: a two-node cluster has no quorum while one node is down",
			"it is one of two instances: with two nodes, the configuration cannot be changed while one is down, and silences last an hour at most; notifications still go out")
	case f.Members > 2 && f.Members%2 == 0:
		list.add(Changes, "cluster", "", "it is one of %d instances: an even number of nodes tolerates no more failures than one node fewer", f.Members)
	case f.Members > 1:
		list.add(Same, "cluster", "see `tocsin help migrating` to replace them one at a time", "it is one of %d instances", f.Members)
	}
}
