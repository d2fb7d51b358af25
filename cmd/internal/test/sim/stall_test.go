package sim_test

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"time"
)

// stallTimes are the possible lengths of a stall: less than an election timeout, about one election
// timeout, several of them, and longer than a claim's lease or the disk watchdog's timeout.
var stallTimes = []time.Duration{300 * time.Millisecond, 1500 * time.Millisecond, 5 * time.Second, 12 * time.Second}

// wakeTime is the longest that a goroutine waits for a processor after its process was suspended.
const wakeTime = 300 * time.Millisecond

// stall is the stall state of a process.
//
// A stall hits a random line of Tocsin, Raft or memberlist among those that the process runs next.
// Each line gets one chance, so a line that runs once per proposal is as likely as one in a busy
// loop.
type stall struct {
	// length is the duration of the pending stall, or 0 if there is none. Until the deadline, the
	// stall hits each line with probability 1/odds. If wholeProcess is set, it suspends the process
	// instead of one goroutine.
	length       time.Duration
	wholeProcess bool
	odds         int
	deadline     time.Time
	// stacks and lines record the call stacks and source lines that have had their chance.
	stacks map[callers]bool
	lines  map[string]bool
	// suspendedUntil is when a suspended process resumes.
	suspendedUntil time.Time
}

type callers [48]uintptr

// doStall arms a stall on A or the leader, and gives the cluster some work.
func (sim *simulation) doStall(x step, a, b *member, s *source) {
	if l := sim.leader(); l != nil && sim.draw(2) == 0 {
		a = l
	}
	p := a.processForFaults()
	if p == nil {
		return
	}
	p.mu.Lock()
	p.stall = stall{
		length: stallTimes[x.N], wholeProcess: x.Op == opSuspend, odds: 32 << sim.draw(3), deadline: time.Now().Add(groupInterval + groupWait),
		stacks: make(map[callers]bool), lines: make(map[string]bool), suspendedUntil: p.stall.suspendedUntil,
	}
	p.hooks.maybeStall = p.maybeStall
	p.mu.Unlock()
	switch sim.draw(8) {
	case 0, 1, 2:
		sim.writeEntries(a, 1)
	case 3:
		sim.writeEntries(b, 1)
	case 4:
		sim.doTransfer(x, b, nil, nil)
	default:
		s.setFiring(!s.state().firing)
	}
}

// cancelStall cancels a pending stall.
func (p *process) cancelStall() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stall.length = 0
}

// maybeStall implements hooks.maybeStall.
func (p *process) maybeStall() {
	var stack callers
	runtime.Callers(2, stack[:])
	if d := p.stallAt(stack); d > 0 {
		p.sleep(d)
	}
}

// stallAt returns how long the goroutine with the given stack must stall, or 0 if it continues.
func (p *process) stallAt(stack callers) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, sim, now := &p.stall, p.member.sim, time.Now()
	untilAwake := func() time.Duration { return s.suspendedUntil.Sub(now) + time.Duration(sim.draw(int(wakeTime))) }
	switch {
	case p.hasEnded():
		return 0
	case now.Before(s.suspendedUntil):
		if lineOf(stack) == "" {
			return 0
		}
		return untilAwake()
	case s.length == 0 || now.After(s.deadline):
		p.hooks.maybeStall = nil
		return 0
	case s.stacks[stack]:
		return 0
	}
	s.stacks[stack] = true
	line := lineOf(stack)
	if line == "" || s.lines[line] {
		return 0
	}
	s.lines[line] = true
	if sim.draw(s.odds) != 0 {
		return 0
	}
	d := s.length
	s.length = 0
	sim.checker.markDisturbed()
	if !s.wholeProcess {
		sim.countFault("stall", "%s stalls for %v in %s", p.member.name, d, line)
		sim.addTimedFault(faultStall, d, p.member)
		return d
	}
	sim.countFault("suspend", "%s is suspended for %v in %s", p.member.name, d, line)
	s.suspendedUntil = now.Add(d)
	sim.pause(p.member, d)
	sim.addTimedFault(faultStall, d+wakeTime, p.member)
	return untilAwake()
}

// simPackage and module start the names of this package's functions, and of all of Tocsin's.
var (
	simPackage = reflect.TypeFor[stall]().PkgPath() + "."
	module     = strings.TrimSuffix(simPackage, "cmd/internal/test/sim_test.")
)

// Prefixes of function names.
var (
	// A goroutine can stall in stallable code, and in the primitives that such code calls.
	stallable  = []string{module, "github.com/hashicorp/raft", "github.com/hashicorp/memberlist"}
	primitives = []string{"runtime.", "internal/sync.", "sync.", "time.", "context.", module + "cluster/clustertest."}
	// A goroutine never stalls with one of these functions on its stack, because the checker and
	// the sources are not part of a node, and logging must not change a run.
	neverStalled = []string{"log/slog.", simPackage + "(*checker).", simPackage + "(*source)."}
)

// lineOf returns the source line at which a goroutine with the given stack would stall, or "" if it
// must not stall.
func lineOf(stack callers) (line string) {
	matches := func(f runtime.Frame, prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(f.Function, p) })
	}
	frames := runtime.CallersFrames(slices.DeleteFunc(stack[:], func(pc uintptr) bool { return pc == 0 }))
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		switch {
		case matches(f, neverStalled...):
			return ""
		case line != "" || matches(f, primitives...):
		case matches(f, stallable...) && !matches(f, simPackage):
			line = fmt.Sprintf("%s:%d", path.Base(f.Function), f.Line)
		default:
			return ""
		}
	}
	return line
}

// lateTimes are the possible durations for which a late connection delivers nothing.
var lateTimes = []time.Duration{700 * time.Millisecond, 2 * time.Second, 5 * time.Second, 12 * time.Second}

// doLateConn delays one connection from A to B, starting at one of their next writes. All other
// connections between them overtake it.
func (sim *simulation) doLateConn(x step, a, b *member, _ *source) {
	if a == b {
		b = sim.members[(a.index+1)%len(sim.members)]
	}
	d := lateTimes[x.N]
	release := sim.net.HoldStream(a.host.ip, b.host.ip, sim.draw(8))
	sim.addTimedFault(faultLateConn, d, a, b)
	sim.tasks.Go(func() {
		time.Sleep(d)
		if release() {
			sim.countFault("late connection", "a connection from %s to %s was late", a.name, b.name)
		}
	})
	switch sim.draw(4) {
	case 0:
		sim.writeEntries(a, 1)
	case 1:
		sim.doTransfer(x, b, nil, nil)
	}
}
