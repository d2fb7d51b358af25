// Package sim has no code of its own: its tests run whole nodes of Tocsin in
// virtual time, with everything going wrong that a schedule drawn by chance has
// go wrong, and hold what receivers were told against the invariants.
//
// # What is real
//
// Three to five nodes are opened as `tocsin server` opens them: store, state
// machine, hashicorp/raft, memberlist, dispatcher, delivery, alert exchange,
// outbox and API, with their files on a real file system. Not real are the
// network (cluster/clustertest), the machines' clocks, the receivers (webhooks
// at the other end of that network), the sources, and time.
//
// Most runs begin with a cluster. In some the machines are off and their disks empty:
// alerts fire from the first second, machines and their names come late, and founders
// are killed between any two messages, some with their disks (drawFounding). There is no
// TLS between nodes, so that nothing but the order of founding (cluster/bootstrap,
// cluster/form.go, cluster/transport/hello.go) keeps them from founding two clusters.
// With -sim.menu=found-cut the faults outlast the founding (drawCutFounding).
//
// # What goes wrong
//
// A schedule (schedule_test.go) is a list of steps, each with a time: alerts
// change and flap, sources fall silent or reach some nodes only, silences and
// configurations come and go, leadership is handed over; nodes are cut off, one
// way or both, in part, for moments, all of them; links lose and delay; gossip or
// all but gossip is blocked; receivers are out of a node's reach, refuse, ask for
// patience, answer late or never; nodes stand still, are killed, one or all, are
// stopped, lose their disk; a clock is wrong. The sections below have the other
// faults. Each schedule picks a few of these,
// because few kinds of faults reach states that all kinds together rarely do.
// Then everything is well for a while, and what is true must be what the
// receivers believe.
//
// In three runs of four the Raft log is cut after a few entries, so a node that was away
// needs a snapshot (logLimits). The step "absent" keeps a node away for long enough.
//
// A step may find nothing to break, so a run counts the faults of the following
// sections where they strike. TestSimulation prints the sums.
//
// A killed node finds its files as they were at a moment when none of its
// goroutines ran. What a sender has given up does not arrive later
// (clustertest.Network.ResetOnClose).
//
// # Stalls
//
// Virtual time passes only while all goroutines wait, so by itself no goroutine is ever
// slow. The patched runtime (build/hooks.go) therefore calls the simulation before a
// goroutine takes a lock, uses a channel or reads the clock: in Tocsin, in hashicorp/raft
// and in memberlist. At a drawn line (stall_test.go), "stall" holds up that goroutine for
// up to 12 s, and "suspend" its whole process, whose goroutines then wake in a drawn
// order. No goroutine stalls while it holds a mutex, because the nodes of a run share
// some. "pause" only takes a node off the network; its timers run on.
//
// "late-conn" holds up one connection between two nodes, while the others overtake it.
//
// # Disks
//
// The patched runtime also calls the simulation before each write and sync, of any file
// (disk_test.go). A disk is slow, hangs or fails until it is repaired or the process
// ends. A power cut takes back the last unsynced writes of each file. Reads, renames and
// directories never fail, and no single write is torn: package store tests that.
//
// # Operators
//
// A spare machine joins. Nodes leave or are removed, and come back with an empty disk.
// Configurations are applied and rolled back on any node, and backups are restored into
// the running cluster (operator_test.go). The operator removes one node at a time, and
// never leaves fewer than two voters. Recovery from a lost majority and upgrades are not
// simulated.
//
// # What is checked
//
// See invariants_test.go and ledger_test.go: each check cites its number. Every state
// that any node reaches is compared with the others' at that index (I5). I6 has no check
// of its own: the runs show that answers that get lost and overlays that meet do no harm
// (I4, I5, I8).
//
// A node need not notify while one of its goroutines stalls. It must while its disk is
// broken, but the record of those notifications may die with the process.
//
// A run ends when nothing has been left to do for a while after all faults are
// over; one in sixteen goes on for as long as the product may take at all.
//
// # Several clusters
//
// sites_test.go puts several clusters on one network, with faults of their own: kills of whole
// sites, and cuts between them in each direction. forward_test.go checks I23 there,
// partner_test.go I24, and distance_test.go one cluster over three sites. These runs
// take -sim.seed, -sim.runs and -sim.log, too; a seed is a schedule.
//
// # What can be repeated
//
// In a plain `go test` a seed is a schedule: the same steps at the same times,
// but the scheduler, select and the order of maps have a part in what comes of
// them. That is what the race detector needs: a few other orders each time. Stalls and
// disk faults are skipped there.
//
// cmd/internal/test/sim/build makes a binary in which a seed is a run, to the letter:
// TestRepeats holds it to that. It gives the compiler changed copies of a few
// files of Go (build/exact.go says which and why), so that all that is drawn comes
// from the seed, mutexes and timers know no real time, and nothing hangs on where
// things are in memory; and it runs each seed in a process of its own, with one P,
// without garbage collection, and with the same arguments, environment and folder.
//
// On a version of Go that those changes do not fit, build prints a warning and makes a
// plain binary. The seeds still run, as in `go test`.
//
// A failing seed prints its schedule and transcript at once, and
//
//	go run ./cmd/internal/test/sim/build -o bin/sim.test
//	bin/sim.test -test.run TestSimulation -sim.seed=N [-sim.log] [-sim.shrink]
//
// runs it again, with the nodes' logs, or looks for the smallest schedule that
// fails. If two runs of a seed ever differ, a binary built with -steps writes what
// the scheduler ran and what was drawn (-sim.steps), and the first line that
// differs says where they parted.
//
// # Mutants
//
// TestMutants of that binary breaks one rule of the product at a time
// (build/mutants.go), again in copies, and wants each noticed within a few
// hundred seeds, some by a given invariant (-sim.rule). A claim that is granted although it was made under an older
// configuration was not noticed in a hundred: the groups of that configuration end
// before they send.
package sim
