// Package alertsync connects a node's alert store to the exchange of alerts between nodes.
//
// Package exchange treats alerts as opaque bodies with a hash and two timestamps, and package alert
// knows nothing about other nodes. [Store] translates between the two, and decides which alerts are
// offered to peers and which changes are urgent (I17; see `tocsin help invariants`). It also
// decides when the alerts that a node has read from its disk count as confirmed.
package alertsync
