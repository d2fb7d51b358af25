package migrate

import "slices"

// Check reports how replacing the Alertmanager with Tocsin would differ, most severe first.
func Check(f *Alertmanager) []Finding {
	var r findings
	for _, m := range f.Missing {
		r.add(Todo, "reading", "", "%s", m)
	}
	if f.Version != "" {
		r.add(Same, "version", "", "found Alertmanager %s; Tocsin implements the API v2, flags, configuration and templates of 0.35", f.Version)
	}
	r.checkFlags(f)
	r.checkConfig(f)
	r.checkState(f)
	slices.SortStableFunc(r, func(a, b Finding) int { return int(b.Level) - int(a.Level) })
	return r
}

// checkState reports on the silences and the cluster size of a running Alertmanager.
func (r *findings) checkState(f *Alertmanager) {
	if f.Version == "" {
		return
	}
	if f.Silences > 0 {
		r.add(Same, "silences", "", "active or pending silences: %d; the first start imports them with their IDs from the data directory, along with the notification log, so no one is notified twice", f.Silences)
	}
	switch {
	case f.Members == 2:
		r.add(Todo, "cluster", "add a third node: a two-node cluster has no quorum while one node is down",
			"it is one of two instances: with two nodes, the configuration cannot be changed while one is down, and silences last an hour at most; notifications still go out")
	case f.Members > 2 && f.Members%2 == 0:
		r.add(Changes, "cluster", "", "it is one of %d instances: an even number of nodes tolerates no more failures than one node fewer", f.Members)
	case f.Members > 1:
		r.add(Same, "cluster", "see `tocsin help migrating` to replace them one at a time", "it is one of %d instances", f.Members)
	}
}
