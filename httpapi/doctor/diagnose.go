package doctor

import "slices"

// Diagnose runs all checks on the responses of one cluster's nodes. It performs no I/O.
func Diagnose(responses []Response) []Check {
	var f report
	var nodes []*Facts
	for i := range responses {
		if a := &responses[i]; a.Facts != nil {
			nodes = append(nodes, a.Facts)
			f.ok(CheckNode, a.Facts.name(), "the node responds")
		}
	}
	hung := map[string]bool{}
	for i := range responses {
		if a := &responses[i]; a.Facts == nil {
			checkUnresponsive(&f, a, nodes)
			hung[a.ID] = inferFailure(a, nodes) == nodeHung
		}
	}
	allPaused := !slices.ContainsFunc(nodes, func(n *Facts) bool { return n.Node.PausedUntil.IsZero() })
	for _, n := range nodes {
		checkMembership(&f, n)
		checkPaused(&f, n, allPaused)
		checkJoinPolicy(&f, n)
		checkOtherClusters(&f, n)
		checkDuplicateNodes(&f, n)
		checkConfiguredPeers(&f, n)
		checkAdvertisedAddress(&f, n, nodes)
		checkClock(&f, n)
		checkConfigFile(&f, n)
		checkCertificatesAndBackup(&f, n)
		checkMachine(&f, n.name(), &n.Machine)
		checkApplyLatency(&f, n)
		checkRejected(&f, n)
		checkLosses(&f, n)
		checkForwards(&f, n)
		checkPartner(&f, n)
	}
	checkRefusedNodes(&f, nodes)
	checkSplitCluster(&f, nodes)
	checkPorts(&f, nodes, hung)
	checkVersions(&f, nodes)
	checkDivergence(&f, nodes)
	checkLag(&f, nodes)
	checkLocalFiles(&f, nodes)
	checkReceivers(&f, nodes)
	checkDeliveries(&f, nodes)
	checkSources(&f, nodes)
	checkReplicaLabels(&f, nodes)
	return f
}
