// Package partner keeps two clusters informed of each other: what each has sent, its silences
// and its acknowledgements.
//
// It owns the Report, the Link that fetches the partner's, and the rules by which a report
// changes this cluster's state. It must not know alerts, routes, or which cluster sends what:
// the dispatcher decides that.
//
// # The exchange
//
// Every node asks one node of the partner every second. Nothing is pushed, so a token that was
// stolen cannot say "this was sent". The state is hashed into buckets. A request has the sums of
// the buckets that the node has, and the answer has those that differ. So any node can answer,
// and nothing has to be remembered over a restart. A node without a quorum does not answer: its
// ledger lacks what it sends.
//
// The leader proposes what is new. Until then, and without a quorum, each node shows the
// dispatcher what the partner has sent as overlays.
//
// # What was sent
//
// An entry of the partner is merged as an overlay. Its number is Entry.OwnRev, which merges of
// the partner's overlays and failed tries leave alone, so nothing is echoed. If the partner had
// merged all that this cluster has sent, its entry replaces ours. Otherwise both have sent
// without knowing of each other, and what they differ in is sent again. No clock has a part in it.
//
// # Silences and acknowledgements
//
// Of two changes of a silence the later wins, by the clocks of the two clusters.
//
// An acknowledgement belongs to the cluster that made it. The other keeps a copy and a receipt
// while it is reported. A receipt without its copy means that somebody ended the copy; that is
// reported, and the owner ends the original.
//
// Invariants: I6, I24.
package partner
