package dispatcher_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// knownSeeds lists the seeds in which a comparison with Alertmanager fails, each with the text of its symptom. They are
// always played, and any other symptom fails the test.
type knownSeeds map[uint64]string

var knownPageSeeds = knownSeeds{
	// With max_alerts: 1, the end of another alert takes the only place. The group has paged, and stays firing, but a
	// service with a ticket for each alert misses one.
	1200316: "eu.example/p loses a firing: a2 at 14m25",
	// The plan omits a correct notification.
	1201036: "lacks a notification: 9m49s +a0 from p/0",
	// The judge is wrong: both programs page, under different keys.
	1201182: "an extra message has no cause: 17m35s +a1 from p-renamed/0",
	// Each of these has one surplus resolved message.
	1201474: "an extra message has no cause: 33m2s -a2 from p2/0",
	1201714: "an extra message has no cause: 18m0s -a1 from p/0",
	1201762: "an extra message has no cause: 51m0s -a2 from q/0",
	// The receiver rejects an end along with another alert, and a route edit then leaves its incident open.
	1300370: "us.example/p stays open",
	// A firing message has none of the causes that I34 lists.
	1300540: "an extra message has no cause: 12m40s +a0+a2 from p/0",
	// With max_alerts: 1, an alert is listed over a minute later than by Alertmanager.
	1300555: "us.example/p loses a firing: a0 at 20m31",
}

var knownDifferentialSeeds = knownSeeds{
	// A muted end comes one flush later, in an extra message.
	211: "the messages of r1 {}:{} differ",
	// A muted end is listed twice.
	921: `the messages of r0 {}:{env="prod"} differ`,
}

var knownNightSeeds = knownSeeds{
	// A restarted node counts a saved alert as firing, and doesn't know that an isolated node has resolved it. The next
	// firing begins within those five minutes, and gets no message.
	80089: `the incident "a31" from 984s`,
	// A returning node notifies another alert of the group first. Its message supersedes the note of a held end, so a
	// service with a ticket for each alert misses the next firing.
	80544: `the incident "a30" from 631s`,
	81407: `the incident "a10" from 1559s`,
	81635: `the incident "a10" from 776s`,
	// A rejoining node gets an alert's end from a peer while it still judges alerts as of its last post. So it notifies
	// the alert as firing, and the next firing, a minute later, gets no message.
	80841: "from 1573s pages only",
	81595: "from 1116s pages only",
	// An isolated node opens an incident, and stops while the alert still fires. No other node learns of the incident.
	81470: "from 1448s pages only",
}

func (k knownSeeds) seeds() []uint64 { return slices.Sorted(maps.Keys(k)) }

// report fails the test for each fault of a seed, except for its known symptom.
func (k knownSeeds) report(t *testing.T, seed uint64, faults []string) {
	t.Helper()
	for _, fault := range faults {
		if symptom, ok := k[seed]; ok && strings.Contains(fault, symptom) {
			t.Log("known:", fault)
		} else {
			t.Error(fault)
		}
	}
}

// withRange returns the seeds in always, and then the others of the range.
func withRange(always []uint64, first, runs uint64) []uint64 {
	seeds := slices.Clone(always)
	for seed := first; seed < first+runs; seed++ {
		if !slices.Contains(always, seed) {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}
