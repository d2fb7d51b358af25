// Package inhibit decides which alerts are inhibited by other alerts.
//
// A rule lets a source alert inhibit a target alert. An [Inhibitor] keeps pointers to the alert
// store's records, so it always sees the current state of a source. A resolved source inhibits
// nothing (I1; see "tocsin help invariants").
//
// Whether an alert can be a source depends only on its labels, so its record is indexed once. Each
// rule indexes all its sources by the values of the labels in its "equal" list. A target stays
// inhibited until the last matching source resolves. [Inhibitor.Observe] is synchronous, so once it
// returns, the source inhibits in every group.
//
// As in Alertmanager, the first rule with a firing source wins, and a missing label equals an empty
// one. An alert can match both sides of a rule. Such an alert is inhibited only by sources that
// match the source side alone, so two alerts cannot inhibit each other through one rule. A rule
// without matchers is valid, but inhibits nothing, because every alert matches both its sides.
package inhibit
