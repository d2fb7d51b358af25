package migrate

// Check reports what would change if Tocsin replaced the Alertmanager, most severe finding first.
func Check(am *Alertmanager) []Finding {
	var r findings
	for _, m := range am.Missing {
		r.add(Todo, "reading", "", "%s", m)
	}
	if am.Version != "" {
		r.add(Same, "version", "", "found Alertmanager %s; Tocsin implements the API v2, flags, configuration and templates of 0.35", am.Version)
	}
	r.checkFlags(am)
	r.checkConfig(am)
	r.checkState(am)
	return r.ranked(nil)
}

// checkState reports on the silences and the cluster size of a running Alertmanager.
func (r *findings) checkState(am *Alertmanager) {
	if am.Version == "" {
		return
	}
	if am.Silences > 0 {
		r.add(Same, "silences", "", "active or pending silences: %d; the first start imports them with their IDs from the data directory, "+
			"along with the notification log", am.Silences)
	}
	switch {
	case am.Members == 2:
		r.add(Todo, "cluster", "add a third node: a two-node cluster has no quorum while one node is down",
			"it is one of two instances: with two nodes, the configuration cannot be changed while one is down; notifications still go out")
	case am.Members > 2 && am.Members%2 == 0:
		r.add(Changes, "cluster", "",
			"it is one of %d instances: an even number of nodes tolerates no more failures than one node fewer", am.Members)
	case am.Members > 1:
		r.add(Same, "cluster", "see `tocsin help migrating` to replace them one at a time", "it is one of %d instances", am.Members)
	}
}
