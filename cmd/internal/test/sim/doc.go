// Package sim runs whole Tocsin nodes in virtual time under random faults, and checks their
// notifications against the invariants (see tocsin help invariants). It consists only of test
// files.
//
// # What is real
//
// Three to five nodes are opened as `tocsin server` opens them: store, state machine,
// hashicorp/raft, memberlist, dispatcher, delivery, alert exchange, outbox and API, with their
// files on a real file system. The network (cluster/clustertest), the clocks, the webhook
// receivers, the alert sources and time are simulated.
//
// Most runs start with a formed cluster. The others start with stopped machines and empty disks:
// alerts fire from the first second, machines and their DNS names appear late, and initial members
// are killed between any two messages, some losing their disks (drawBootstrap). With
// -sim.menu=bootstrap-cut the faults outlast the bootstrap (drawCutBootstrap).
//
// # Faults
//
// A schedule (schedule_test.go) is a list of timed steps. Steps change alerts, silences, the
// configuration and the leader, or inject faults:
//
//   - Sources stop posting, or reach only some nodes.
//   - The network is partitioned, loses or delays packets, or blocks gossip or Raft.
//   - Receivers are unreachable, reject or throttle requests, or respond late or never.
//   - Nodes are paused, killed or stopped, lose their disk, or have a wrong clock.
//
// Each schedule uses only a few kinds of faults, because such a schedule reaches states that a mix
// of all kinds rarely reaches. At the end all faults are removed, and the receivers must converge
// on the true state of the alerts.
//
// Whatever the faults, a third of the runs have alerts that keep flapping, and another third have
// alerts that are posted only once. In one run out of four the receivers have send_resolved: false.
//
// In about one run out of twelve, a receiver has a second integration that stays broken, and must not
// affect the first (I30). A few of these runs last until the nodes have given up on it (I29).
// -sim.menu=broken and -sim.menu=give-up select such runs (broken_integration_test.go).
//
// In three runs out of four the Raft log is compacted after a few entries, so a node that was away
// needs a snapshot (logLimits). The step "absent" keeps a node away for long enough.
//
// -sim.menu=no-quorum selects long runs that lose the quorum step by step, and regain it only late. Nodes
// gossip without Raft, lag, are left alone and rejoin, while the alerts time out and return (no_quorum_test.go).
//
// A step may have no effect, for example if it breaks a disk that is never written to. The faults
// of the following sections are therefore counted when they take effect, and TestSimulation prints
// the totals.
//
// A killed node restarts with its files as they were at a moment when none of its goroutines ran. A
// request that its sender has abandoned does not arrive later (clustertest.Network.MarkReceiver).
//
// # Stalls
//
// Virtual time passes only while all goroutines are blocked, so no goroutine is ever slow by
// itself. The patched runtime (build/hooks.go) therefore calls the simulation before a goroutine of
// Tocsin, hashicorp/raft or memberlist takes a lock, uses a channel or reads the clock. At a random
// line (stall_test.go), "stall" blocks that goroutine for up to 12 s. "suspend" blocks its whole
// process, whose goroutines then wake in random order. No goroutine stalls while it holds a mutex,
// because the nodes of a run share some mutexes. "pause" only takes a node off the network; its
// timers keep running.
//
// "late-conn" delays one connection between two nodes, so that their other connections overtake it.
//
// # Disks
//
// The patched runtime also calls the simulation before each write and sync of any file
// (disk_test.go). A disk is slow, hangs or fails until it is repaired or the process exits. A power
// cut reverts the last unsynced writes of each file. Reads, renames and directory operations never
// fail, and no single write is torn; package store tests that.
//
// # Operators
//
// A spare machine joins. Nodes leave or are removed, and return with an empty disk. Configurations
// are applied and rolled back on any node, and backups are restored into the running cluster
// (operator_test.go). The operator removes one node at a time, and never leaves fewer than two
// voters. Upgrades and manual recovery from a lost quorum are not simulated.
//
// In a third of the runs, people also ask for resends, some just as the alert ends (resend_test.go).
//
// # Checks
//
// The checks are in invariants_test.go, ledger_test.go and duplicates_test.go, and each cites its
// invariant. Every state that a node reaches is compared with the other nodes' state at the same
// index (I5). I6 has no check of its own: the runs show that lost responses and merged overlays do
// no harm (I4, I5, I8).
//
// The nodes report each flush, and firings_test.go follows every alert that fires unmuted at one
// (I1). Its receiver must be notified by the end of the run, even if the alert has ended since, and
// within the senders' turns if nothing has failed recently.
//
// In every run, pages_test.go bounds each node's messages, and checks that a new firing does not
// join the incident of an earlier one (I36).
//
// A node need not notify while one of its goroutines is stalled. It must notify while its disk is
// broken, but its record of these notifications may be lost when the process exits.
//
// A run ends when all faults are over and the nodes have been idle for a while. One run in sixteen
// continues for the worst-case time instead.
//
// # Several clusters
//
// sites_test.go puts several clusters on one network, with its own faults: whole sites are killed,
// or partitioned in either direction. forward_test.go checks I23 there, partner_test.go checks I24,
// and three_sites_test.go spreads one cluster over three sites. These runs also take -sim.seed,
// -sim.runs and -sim.log.
//
// auto_recover_test.go checks I26 in the same way, on the pods of a simulated StatefulSet
// (statefulset_test.go). Only these nodes use TLS and --raft.auto-recover.
//
// oncall_test.go uses one such cluster to check what the person on call is told: the timers of
// `tocsin why`, its statements about the past, the report, and the links in notifications.
// rotations_test.go checks I27 on one, while faults pile up and overrides are made and ended.
// In both, people press the buttons of the Telegram messages that they got (chat_test.go).
//
// In refused_node_test.go, the receiver always refuses one node, and has outages for the others.
// That node gets 403, cannot connect, or gets no response. In half of the runs it is the leader, and
// in half its clock is a few seconds ahead. Each notification must arrive once, within the pauses
// and deadlines that the refused node's turn can cost after the outage.
//
// returning_node_test.go checks I22 and I27 while a node is away, for less or more time than its saved
// alerts are valid. Meanwhile the alerts of many groups end and fire again, and acknowledgements,
// silences, recurring windows and inhibitions begin and end. Each notification, reminder and escalation
// must come once and on time. mayReviveAck, mayEscalateEarly, earlyTimerStart and reportsOldEnd exempt
// the stories with known faults. A plain `go test` skips these two scenarios, unless it is given
// -sim.runs or -sim.seed.
//
// # Reproducing a run
//
// In a plain `go test`, a seed determines the steps and their times, but the outcome also depends
// on the scheduler, select and map order. That suits the race detector, which sees different
// interleavings each time. Stalls and disk faults are skipped.
//
// In the binary that cmd/internal/test/sim/build writes, a seed determines the whole run, which
// TestRepeats verifies. The builder patches copies of a few files of the Go runtime (see
// build/exact.go), so that all randomness comes from the seed and nothing depends on real time or
// memory addresses. Each seed runs in its own process, with one P, no garbage collection, and the
// same arguments, environment and directory.
//
// A failing seed prints its schedule and transcript. To replay it, optionally with the nodes' logs
// or shrunk to the smallest failing schedule, run:
//
//	go run ./cmd/internal/test/sim/build -o bin/sim.test
//	bin/sim.test -test.run TestSimulation -sim.seed=N [-sim.log] [-sim.shrink]
//
// The scenarios, such as TestOnCall, replay in the same way (TestScenariosRepeat), but do not shrink.
//
// If two runs of a seed ever differ, build with -steps and run with -sim.steps. That records every
// scheduling decision and random draw, so a diff shows where the runs diverge.
//
// # Mutants
//
// TestMutants injects one bug at a time into a copy of the source (build/mutants.go). The checks
// must catch each bug within a few hundred seeds, and for some bugs a specific invariant must be
// the one that fails (-sim.rule). There is no mutant that grants a claim made under an older
// configuration: a hundred seeds did not catch it, because the groups of that configuration stop
// before they send.
//
// A mutant that only a scenario exposes names that scenario instead of a list of faults. The scenario
// must catch it within 30 seeds.
package sim
