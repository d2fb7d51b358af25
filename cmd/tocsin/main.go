// Command tocsin is the whole program: the server, the three-node demonstration
// and the client commands.
//
// This folder owns what only the program as a whole can own: the command line
// (cli), the wiring of the packages into a node (app), and the tests
// that look at the tree from above, such as the import rules. It must not know
// how any package does its work: a rule about alerts, claims or the log that
// appears here is in the wrong place.
//
// # What must hold
//
// Comments and tests cite these by their number. A delivery key is a group, its receiver and
// one integration of that. The ledger keeps an entry for each: which alerts the receiver has
// certainly last been notified are firing (must), which it may have been notified of (maybe),
// a generation that counts what was settled, and at most one claim, by its token. The node
// that has a claim sends, and settles it.
//
//	I1   No silent miss. Once views are stable, after group_interval, the wait of
//	     the ranks, the time of a claim and its expiry (and an election), what the
//	     receiver believes is the truth about alerts that are not muted.
//	I2   One send under a quorum. Without a kill or a freeze between a send and its
//	     settlement there is at most one delivery for a key and generation. The exception
//	     is a receiver that deduplicates and has not responded for 15 s: it gets a second
//	     attempt under the same claim. Both have ended or been abandoned at the settlement.
//	I3   Every duplicate has the same delivery ID, or a cause that is in the log:
//	     an expiry, a degraded send, a late settlement, a receiver's timeout. A second
//	     attempt has the same delivery ID, and the history marks the delivery as in doubt.
//	I4   A key has at most one live claim, and a token is granted at most once.
//	I5   Nodes that have applied the same index have the same state hash, across
//	     restarts, snapshots and upgrades.
//	I6   To apply a command again changes nothing, and overlays may be merged in
//	     any order.
//	I7   A silence that was answered before a grant is honoured by the message, and so
//	     is an acknowledgement. The exception: a receiver that keeps incidents open gets
//	     the resolved notification when nothing that it knows of fires any more.
//	I8   must ⊆ notified ⊆ must ∪ maybe, at every step.
//	I9   The times of two tokens of a key do not overlap in which they may send,
//	     unless a process stood still for longer than its lease.
//	I10  A degraded send comes after the wait for a claim, the hold, the rank times
//	     --cluster.peer-timeout, and a second at most. The hold is paid once a cut.
//	I11  A kill of all nodes repeats no settled notification, and what
//	     resolved meanwhile is notified.
//	I12  If the first in rank is dead, the next sends within 1.5 s (3 s if it led
//	     Raft, too); if it was killed with a claim, within 12 s.
//	I13  No message is made by a configuration older than the one at its grant. A
//	     version that is active anywhere is active wherever the log has got to; one
//	     that some voter cannot load is refused before, with the node's name and why.
//	I14  A write that was acknowledged is seen on that node at once, and survives
//	     the loss of any minority of disks. A node that is behind never answers a write
//	     with "nothing to change", "already expired", 404 or 409 from its own state.
//	I15  A node whose disk fails or hangs leaves Raft within 10 s and still pages. One
//	     that cannot write its data directory at the start never enters Raft, and pages.
//	I16  A clock that is an hour wrong on any node changes nothing of I1 and I2
//	     beyond a delay of one group_interval.
//	I17  Nothing is notified as resolved while a source that reaches any connected node
//	     says that it fires, and no older state after a newer one.
//	I18  After a heal nothing is left over: claims, overlays and goroutines are as
//	     many as before.
//	I19  From one list of peers there are never two clusters with a quorum, as long
//	     as a majority keeps its disks. There is one 40 s after enough nodes to found
//	     it all reach each other, also if one attempt fails midway. But a node that has
//	     entries of a leader needs a majority of that leader's voters. Until there is a
//	     quorum each of them pages by its own file (I10).
//	I20  A node that comes late joins the cluster that is there, within 10 s.
//	I21  No false loss of a heartbeat: it is not called lost while its source reaches
//	     the majority, or the node that decides, within its time. One that stops is
//	     notified once, and only a beat resolves it.
//	I22  No escalation comes before its time, or after an acknowledgement that was
//	     answered before its grant. Without one it comes, whichever nodes die.
//	I23  What fires at home fires at the target within its time: an alert that is
//	     forwarded is there within the time of I1, and without a gap unless no node
//	     reaches the target for half of valid. It ends there within the same time, and
//	     at the latest valid after the last post, also in a ring of clusters.
//	I24  Partner clusters miss nothing: I1 holds for what reaches either of them, later
//	     by partner.after and a group_interval at most. While they reach each other, or
//	     one is dead, they repeat only what the other has sent since the last exchange.
//	I25  The only member of a cluster that joins another one keeps its old data. If it is
//	     refused, it is unchanged. Once admitted, it completes the join across restarts.
//	     The cluster gets each silence that its access policy allows, and the ledger of
//	     each receiver that both configurations define identically. Until then the old
//	     silences and ledger count on the node, and it notifies without a quorum (I10).
package main

import (
	"os"

	"tocsin/cmd/internal/cli"
)

func main() {
	os.Exit(cli.Main(os.Args[1:], cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}))
}
