// Package inhibit decides which alerts are inhibited by other alerts.
//
// An [Inhibitor] keeps pointers to the alert store's records, so it always sees the current state
// of a source alert. A resolved source inhibits nothing (I1; see "tocsin help invariants").
//
// Whether an alert can be a source depends only on its labels, so its record is indexed once.
// Each rule indexes all its sources by the values of its equal labels, and a target stays inhibited
// until the last of them resolves. [Inhibitor.Observe] is synchronous, so a group that receives an
// alert afterwards cannot miss the source.
//
// As in Alertmanager, the first rule with a firing source wins, and a missing label equals an empty
// one. If the target also matches the rule's source side, sources that match both sides are ignored,
// so two alerts cannot inhibit each other through one rule. A rule without matchers is valid.
// Every alert matches both its sides, so it inhibits nothing.
package inhibit
