// Package regroup decides what the ledger entries from before a configuration edit mean for the groups after it.
// The dispatcher follows these rules, and `tocsin config plan` uses them to predict what it will send.
//
// Suppose that DiskFull has paged PagerDuty, and somebody then adds a matcher to its route. A group's key contains the
// route's matchers, so the alert is now in a group with a new key. Alertmanager would page again, and never resolve
// the first incident. The ledger still lists the alert under the old key, which is called a former key.
//
//   - If the new group has the same receiver and group labels, it continues the former key, and so the open
//     incident. That must not cost a new alert its page (key.go).
//   - If it can't, as when groups were split or merged, it inherits its alerts from the former entries. They
//     count as notified, unless the receiver needs an incident of its own for them (inherit.go).
//   - If the edit gives an integration another recipient, the firing alerts are notified again (address.go).
//
// An entry that no group continues is resolved by the dispatcher (rule_incident_closer.go there).
//
// The rules depend only on the ledger, the alerts and the configuration, so all nodes agree, even after a restart.
// Only addresses also depend on a node's own files.
package regroup
