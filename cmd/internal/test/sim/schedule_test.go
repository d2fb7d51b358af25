package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// schedule is everything that a run is made of: what happens, and when. It is a
// plain value, so that a failing one can be printed, replayed and made smaller.
type schedule struct {
	// Seed decides what is drawn while the schedule runs: which packets are
	// lost, Raft's timeouts, the names of things.
	Seed uint64
	// Nodes is how many nodes the cluster has, 3 to 5.
	Nodes int
	// New: the machines are off at first and their disks empty. The steps start them.
	New bool
	// Spare: the last machine is off at first, and on no other node's list of peers.
	Spare bool
	Steps []step
}

// founders is how many machines bootstrap the cluster.
func (s schedule) founders() int {
	if s.Spare {
		return s.Nodes - 1
	}
	return s.Nodes
}

// has reports whether the schedule has a step of that op.
func (s schedule) has(what op) bool {
	return slices.ContainsFunc(s.Steps, func(x step) bool { return x.Op == what })
}

// step is one thing that happens. What its fields mean is said by its op; those
// that an op does not use are ignored.
type step struct {
	// After is the time since the step before.
	After time.Duration
	Op    op
	// A and B are nodes, from 0. Alert is an alert, from 0.
	A, B, Alert int
	// N is how much of something, 0 to 3.
	N int
}

// op is what happens.
type op string

// The ops. "the source" of an alert is the one that tells of it.
const (
	opFire      op = "fire"       // Alert begins to fire, or goes on
	opResolve   op = "resolve"    // Alert is over
	opFlap      op = "flap"       // Alert changes twice within N+1 times 300 ms
	opMute      op = "source-off" // the source of Alert falls silent
	opUnmute    op = "source-on"  // it is back
	opReach     op = "reach"      // the source of Alert reaches node A alone from now on (N odd: A and B)
	opSilence   op = "silence"    // node A is asked to silence Alert
	opUnsilence op = "unsilence"  // node A is asked to expire the silence of Alert
	opHush      op = "hush"       // Alert begins to fire, and node A is asked to silence it N times 40 ms after it is about to be told
	opRecast    op = "recast"     // Alert begins to fire, and node A is given a new configuration N times 40 ms after it is about to be told
	opFell      op = "fell"       // Alert changes, and whoever tells of it is killed before it has an answer
	opSchism    op = "schism"     // all are alone for a while; one alert of a group fires on A only, another on B only
	opHermit    op = "hermit"     // A is cut off from all other nodes and from all sources, for half a minute
	opEmergency op = "emergency"  // A is cut off from all other nodes, and N+1 times 5 s later asked to silence Alert
	opAck       op = "ack"        // Alert begins to fire, and node A is asked to acknowledge it N halves of a group_wait later
	opUnack     op = "unack"      // node A is asked to end all acknowledgements
	opConfig    op = "config"     // node A is given a new configuration
	opReload    op = "reload"     // node A reloads the configuration that it has
	opTransfer  op = "transfer"   // node A is asked to make somebody else lead
	opCut       op = "cut"        // A is cut off from all other nodes
	opCutLeader op = "cut-leader" // whoever leads is cut off from all other nodes
	opSplit     op = "split"      // the nodes up to the lower of A and B are cut off from the others
	opPart      op = "part"       // A and B do not reach each other
	opOneWay    op = "one-way"    // nothing goes from A to B
	opAlone     op = "all-alone"  // every node is cut off from every other
	opFlutter   op = "flutter"    // A is cut off and back N+2 times, every 700 ms
	opBlock     op = "block"      // N even: no gossip between A and B; odd: nothing but gossip
	opLoss      op = "loss"       // N+1 times 15 % of what goes between A and B is lost
	opDelay     op = "delay"      // all between A and B takes N+1 times 60 ms each way
	opUnreach   op = "unreach"    // A does not reach the receivers
	opHeal      op = "heal"       // the network is whole again
	opPause     op = "pause"      // A stands still for N+1 times 4 s
	opStall     op = "stall"      // one goroutine of A, or of the leader, stalls at a drawn line for stallTimes[N]
	opSuspend   op = "suspend"    // the same, and the whole process stops at that moment
	opLateConn  op = "late-conn"  // one connection from A to B delivers nothing for lateTimes[N]
	opDiskSlow  op = "disk-slow"  // each sync of A takes syncTimes[N]
	opDiskHang  op = "disk-hang"  // no write or sync of A returns
	opDiskFail  op = "disk-fail"  // all writes and syncs of A fail
	opDiskWell  op = "disk-ok"    // all disks are well
	opPowerCut  op = "power-cut"  // A is killed and loses unsynced writes (N=3: all nodes)
	opJoin      op = "join"       // the spare machine is started
	opLeave     op = "leave"      // A is asked to leave the cluster
	opRemove    op = "remove"     // B is asked to remove A from the cluster
	opAbsent    op = "absent"     // A is cut off (N odd: killed), and misses so much that it needs a snapshot
	opApply     op = "apply"      // A is asked to apply a new configuration (N odd: an earlier one)
	opRestore   op = "restore"    // A saves a backup, and B restores it N+1 times 2 s later
	opCrash     op = "crash"      // A is killed
	opKillAll   op = "kill-all"   // every node is killed
	opStart     op = "start"      // A is started, if it was killed
	opStop      op = "stop"       // A is stopped in order
	opWipe      op = "wipe"       // A is killed and loses its data folder, once a run
	opClock     op = "clock"      // A's clock is set: N=0 right, 1 an hour ahead, 2 an hour behind, 3 two minutes ahead
	opRefuse    op = "answer-500" // the receivers answer 500
	opBusy      op = "answer-429" // the receivers answer 429 and ask for N+1 seconds
	opNoAnswer  op = "no-answer"  // the receivers take messages and close without an answer
	opSlow      op = "slow"       // the receivers take N+1 seconds before they take a message
	opLate      op = "late"       // the receivers take 3 times N+1 seconds to answer for what they took
	opWell      op = "answer-ok"  // the receivers are well
	opFound     op = "found"      // only in a list of faults: the schedule is New
	opFoundCut  op = "found-cut"  // the same, with the faults of drawCutFounding
	opPromised  op = "promised"   // wait until a node has promised to found a cluster with others, for 15 s at most
)

// faults are the ops that a schedule picks a few of: runs with few kinds of
// faults reach states that runs with all kinds rarely do.
var faults = []op{
	opFlap, opMute, opReach, opSilence, opHush, opRecast, opConfig, opReload, opTransfer, opCut, opCutLeader, opSplit, opPart, opOneWay, opAlone, opFlutter,
	opFound, opBlock, opLoss, opDelay, opUnreach, opPause, opCrash, opKillAll, opStop, opWipe, opClock, opRefuse, opBusy, opNoAnswer, opSlow, opLate,
	opStall, opSuspend, opLateConn, opDiskSlow, opDiskHang, opDiskFail, opPowerCut, opJoin, opLeave, opRemove, opAbsent, opApply, opRestore,
	opFell, opSchism, opHermit, opEmergency, opAck, opFoundCut,
}

// undo are the ops that end a fault; they come with it.
var undo = map[op]op{
	opMute: opUnmute, opReach: opUnmute, opSilence: opUnsilence, opHush: opUnsilence, opCut: opHeal, opCutLeader: opHeal, opSplit: opHeal, opPart: opHeal, opOneWay: opHeal,
	opAlone: opHeal, opBlock: opHeal, opLoss: opHeal, opDelay: opHeal, opUnreach: opHeal, opCrash: opStart, opFell: opStart, opSchism: opHeal, opHermit: opHeal, opEmergency: opHeal, opAck: opUnack,
	opKillAll: opStart, opStop: opStart, opWipe: opStart, opRefuse: opWell, opBusy: opWell, opNoAnswer: opWell, opSlow: opWell, opLate: opWell,
	opDiskSlow: opDiskWell, opDiskHang: opDiskWell, opDiskFail: opDiskWell, opPowerCut: opStart, opLeave: opStart, opRemove: opStart, opAbsent: opHeal,
}

// drawSchedule draws a schedule with some of the faults for that many nodes; 0
// draws that number, too.
func drawSchedule(t *rapid.T, nodes int, faults []op) schedule {
	s := schedule{Seed: uint64(draw(t, 1<<30)), Nodes: nodes}
	if nodes == 0 {
		s.Nodes = []int{3, 3, 3, 3, 3, 3, 4, 5}[draw(t, 8)]
	}
	menu, first := []op{opFire, opResolve}, drawFounding
	for range 1 + draw(t, 4) {
		f := faults[draw(t, len(faults))]
		if f == opFoundCut {
			first = drawCutFounding
		}
		if f == opFound || f == opFoundCut {
			s.New, f = true, opCrash
		}
		menu = append(menu, f, f)
		if u, ok := undo[f]; ok {
			menu = append(menu, u)
		}
	}
	if s.New {
		s.Steps = first(t, s.Nodes)
	} else if slices.Contains(menu, opJoin) {
		s.Nodes, s.Spare = min(s.Nodes+1, 5), true
	}
	for range 5 + draw(t, 12) {
		s.Steps = append(s.Steps, step{
			After: time.Duration(pauses[draw(t, len(pauses))]) * time.Millisecond,
			Op:    menu[draw(t, len(menu))],
			A:     draw(t, s.Nodes), B: draw(t, s.Nodes), Alert: draw(t, len(alertNames)), N: draw(t, 4),
		})
	}
	return s
}

// drawFounding draws the first steps of machines with empty disks: an alert fires from
// the first second, some machines come late, and some are killed while they found the
// cluster.
func drawFounding(t *rapid.T, nodes int) []step {
	after := func(of []int) time.Duration { return time.Duration(of[draw(t, len(of))]) * time.Millisecond }
	steps := []step{{Op: opFire, Alert: draw(t, len(alertNames))}}
	first, late := draw(t, nodes), draw(t, 3) // late is how many of them come late
	for i := range nodes - late {
		steps = append(steps, step{After: after(pauses[:6]), Op: opStart, A: (first + i) % nodes, N: draw(t, 4)})
	}
	for range draw(t, 4) {
		a := draw(t, nodes)
		steps = append(steps,
			step{Op: opPromised},
			step{After: after(moments), Op: []op{opCrash, opCrash, opWipe}[draw(t, 3)], A: a},
			step{After: after(absences), Op: opStart, A: a})
	}
	for i := range late {
		steps = append(steps, step{After: after(pauses), Op: opStart, A: (first + nodes - late + i) % nodes, N: draw(t, 4)})
	}
	return steps
}

// drawCutFounding draws a founding whose faults last longer than it may take: links are broken from
// the start, and a founder that fails may stay away while a late machine comes.
func drawCutFounding(t *rapid.T, nodes int) []step {
	steps := []step{{Op: opFire, Alert: draw(t, len(alertNames))}}
	for range draw(t, nodes) {
		steps = append(steps, step{Op: []op{opOneWay, opPart, opLoss, opDelay}[draw(t, 4)], A: draw(t, nodes), B: draw(t, nodes), N: draw(t, 4)})
	}
	early := nodes - draw(t, 2)
	for i := range early {
		steps = append(steps, step{Op: opStart, A: i, N: draw(t, 4)})
	}
	moment := time.Duration(moments[draw(t, len(moments))]) * time.Millisecond
	return append(steps,
		step{Op: opPromised},
		step{After: moment, Op: []op{opCrash, opWipe, opCut, opOneWay}[draw(t, 4)], A: draw(t, early), B: draw(t, nodes)},
		step{After: time.Second, Op: opStart, A: draw(t, nodes)},
		step{After: foundTime + joinTime, Op: opResolve})
}

// moments are the milliseconds from the first promise to the death of a node: what the
// founding of a cluster takes, message by message (see farAway).
var moments = []int{0, 0, 20, 40, 60, 80, 100, 120, 140, 160, 180, 200, 250, 300, 400, 500, 700, 1000}

// absences are the milliseconds for which a founder is dead: the others wait for it up to
// ten seconds, and keep a promise for twenty.
var absences = []int{0, 60, 1000, 3000, 7000, 12000, 25000, 60000}

// draw is one of n numbers, each as likely as the others: rapid's own integers
// are mostly small ones, and here the first of a list is not the simplest.
func draw(t *rapid.T, n int) int {
	v := 0
	for bound := 1; bound < 4*n; bound *= 2 {
		v *= 2
		if rapid.Bool().Draw(t, "bit") {
			v++
		}
	}
	return v % n
}

// pauses are the milliseconds between steps: now and then none, mostly about
// what the product's own timers take.
var pauses = []int{0, 10, 60, 300, 700, 1000, 1500, 2100, 3000, 4200, 5000, 5600, 7000, 10400, 16000}

func (s schedule) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d nodes, seed %#x, new: %v, spare: %v\n", s.Nodes, s.Seed, s.New, s.Spare)
	at := time.Duration(0)
	for _, x := range s.Steps {
		at += x.After
		fmt.Fprintf(&b, "  %8v  %s\n", at, x)
	}
	return b.String()
}

func (x step) String() string {
	return fmt.Sprintf("%-10s A=n%d B=n%d alert=%s N=%d", x.Op, x.A+1, x.B+1, alertNames[x.Alert], x.N)
}

// GoString is the schedule as a Go value.
func (s schedule) GoString() string {
	var b strings.Builder
	fmt.Fprintf(&b, "schedule{Seed: %#x, Nodes: %d, New: %v, Spare: %v, Steps: []step{\n", s.Seed, s.Nodes, s.New, s.Spare)
	for _, x := range s.Steps {
		fmt.Fprintf(&b, "\t{%d * time.Millisecond, %q, %d, %d, %d, %d},\n", x.After.Milliseconds(), x.Op, x.A, x.B, x.Alert, x.N)
	}
	b.WriteString("}}")
	return b.String()
}

// smaller is a schedule that has as few steps as can be and fails still.
func (s schedule) smaller(fails func(schedule) bool, tries int) schedule {
	for size := (len(s.Steps) + 1) / 2; size > 0; {
		shrunk := false
		for at := 0; at < len(s.Steps) && tries > 0; tries-- {
			t := s
			end := min(at+size, len(s.Steps))
			t.Steps = append(append([]step(nil), s.Steps[:at]...), s.Steps[end:]...)
			// The times of what is left stay as they were.
			if end < len(s.Steps) {
				for _, gone := range s.Steps[at:end] {
					t.Steps[at].After += gone.After
				}
			}
			if fails(t) {
				s, shrunk = t, true
			} else {
				at = end
			}
		}
		if tries == 0 {
			break
		}
		if !shrunk || size > len(s.Steps) {
			size /= 2
		}
	}
	return s
}

// TestEveryFaultIsDrawn: a kind of fault that no seed has tests nothing.
func TestEveryFaultIsDrawn(t *testing.T) {
	drawn := make(map[op]bool)
	for seed := range 1000 {
		for _, x := range rapid.Custom(func(t *rapid.T) schedule { return drawSchedule(t, 0, faults) }).Example(seed).Steps {
			drawn[x.Op] = true
		}
	}
	for what := range new(world).steps() {
		if !drawn[what] {
			t.Errorf("no schedule has %q", what)
		}
	}
}
