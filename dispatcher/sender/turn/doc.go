// Package turn decides whose turn it is to send a message that is due, and whether the node claims
// it or sends it without a claim. The package is pure: all times are arguments, and are monotonic
// unless a comment says otherwise.
//
// A [Tracker] turns a node's view of the quorum into a [Mode]. A [State] follows one message from
// the tick at which it became due. [State.Next] holds the rules.
//
// A rank is a node's position in the sending order for one integration of one group. The rank for claims counts only
// nodes that have a quorum and the current configuration. The fallback rank, for sending without a claim, also counts
// the other nodes that respond. It has nothing to do with a fallback receiver.
//
// For example, with a quorum the three nodes may claim 0, 0.5 and 1 s after the tick. If the quorum is lost at the
// tick, they may send without a claim after 17.5, 32.5 and 47.5 s. Either way, the later nodes normally find that the
// first has sent.
//
// # With a quorum
//
// Nodes claim in the order of their ranks, [Interval] apart (I12). After each failed send, the turns start again when
// the back-off ends, and the next rank goes first. A node waits while the key has a claim, but claims every 15 s to
// check that the ledger still responds. It also waits for up to five seconds while overlays, the records of messages
// that were sent without a claim, are merged into the ledger.
//
// # Without a claim
//
// A node sends without a claim only after the ledger has failed it (I10): there is no quorum, its
// claim got no response, or the cluster refuses its claims. Without a quorum, it sends nothing while
// other nodes have both a quorum and its alerts, or for one lease after it has seen a live claim. A new
// node has neither silences nor a ledger, so for [AdmissionTimeout] any responding member is enough (I28).
//
// The message first waits for the grace period, 17.5 s by default, because the cause may be a short
// partition whose other side notifies. The period starts at the loss of the quorum, or with the
// first unanswered claim. Then the nodes that reach each other take turns by fallback rank, one
// peer timeout apart. Each tells the others what it sent, so normally only the first sends. A
// quorum that returns meanwhile always gets one claim first.
//
// There are three exceptions to the grace period:
//
//   - The only voter of a cluster waits only for [ClaimTimeout].
//   - If the cluster refuses this node's claims, waiting does not help, so the turns start at once.
//   - If all nodes respond ([Mode.InTouch]), there is no partition, and the cause must be a slow disk. The first node
//     then waits only for [ClaimTimeout] with an urgent message, such as a new alert. Because that node holds no
//     claim, nodes that have found Raft slow ([Mode.Slow]) take their turns to claim a peer timeout apart. Both rules
//     end once the ledger has recorded a failed send.
package turn
