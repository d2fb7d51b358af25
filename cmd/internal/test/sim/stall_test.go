package sim_test

import (
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"
)

// stallTimes are how long a stall lasts: less than an election timeout, about one, several, and more
// than the lease of a claim or the timeout of the disk watchdog.
var stallTimes = []time.Duration{300 * time.Millisecond, 1500 * time.Millisecond, 5 * time.Second, 12 * time.Second}

// wakeTime is the longest that a goroutine waits for a processor after its process was suspended.
const wakeTime = 300 * time.Millisecond

// stall is the stall state of a process.
//
// A stall hits a random line of Tocsin, Raft or memberlist among those that the process runs next.
// Each line gets one chance, so a line that runs once per proposal is as likely as one in a busy
// loop.
type stall struct {
	// length is the duration of the pending stall, or 0 if there is none. Until the deadline, it
	// hits each line with probability 1/odds. If whole is set, it suspends the process instead of
	// one goroutine.
	length   time.Duration
	whole    bool
	odds     int
	deadline time.Time
	// stacks and lines record the places that have had their chance.
	stacks map[callers]bool
	lines  map[string]bool
	// suspended is when the process resumes.
	suspended time.Time
}

type callers [48]uintptr

// doStall arms a stall on A or the leader, and gives the cluster some work.
func (w *simulation) doStall(x step, a, b *member, s *source) {
	if l := w.leader(); l != nil && w.draw(2) == 0 {
		a = l
	}
	p := a.faultyProcess()
	if p == nil {
		return
	}
	p.mu.Lock()
	p.stall = stall{
		length: stallTimes[x.N], whole: x.Op == opSuspend, odds: 32 << w.draw(3), deadline: time.Now().Add(groupInterval + groupWait),
		stacks: make(map[callers]bool), lines: make(map[string]bool), suspended: p.stall.suspended,
	}
	p.hooks.point = p.atPoint
	p.mu.Unlock()
	switch w.draw(8) {
	case 0, 1, 2:
		w.writeEntries(a, 1)
	case 3:
		w.writeEntries(b, 1)
	case 4:
		w.doTransfer(x, b, nil, nil)
	default:
		s.set(!s.truth().firing)
	}
}

// cancelStall cancels a pending stall.
func (p *process) cancelStall() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stall.length = 0
}

// atPoint implements hooks.point.
func (p *process) atPoint() {
	var stack callers
	runtime.Callers(2, stack[:])
	if d := p.stallAt(stack); d > 0 {
		p.sleep(d)
	}
}

// stallAt returns how long the goroutine with that stack stalls.
func (p *process) stallAt(stack callers) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, w, now := &p.stall, p.m.w, time.Now()
	untilAwake := func() time.Duration { return s.suspended.Sub(now) + time.Duration(w.draw(int(wakeTime))) }
	switch {
	case p.hasEnded():
		return 0
	case now.Before(s.suspended):
		if lineOf(stack) == "" {
			return 0
		}
		return untilAwake()
	case s.length == 0 || now.After(s.deadline):
		p.hooks.point = nil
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
	if w.draw(s.odds) != 0 {
		return 0
	}
	d := s.length
	s.length = 0
	w.checker.markDisturbed()
	if !s.whole {
		w.countFault("stall", "%s stalls for %v in %s", p.m.name, d, line)
		w.addTimedFault(faultStall, d, p.m)
		return d
	}
	w.countFault("suspend", "%s is suspended for %v in %s", p.m.name, d, line)
	s.suspended = now.Add(d)
	w.pause(p.m, d)
	w.addTimedFault(faultStall, d+wakeTime, p.m)
	return untilAwake()
}

// Prefixes of function names.
var (
	// Goroutines stall in stallable code, including while it calls primitives.
	stallable  = []string{"tocsin/", "github.com/hashicorp/raft", "github.com/hashicorp/memberlist"}
	primitives = []string{"runtime.", "internal/sync.", "sync.", "time.", "context.", "tocsin/cluster/clustertest."}
	// Nothing stalls below these callers. The checker and the sources are not part of a node, and
	// logging must not change a run.
	bystanders = []string{"log/slog.", harness + "(*checker).", harness + "(*source)."}
)

const harness = "tocsin/cmd/internal/test/sim_test."

// lineOf returns the line at which a goroutine with that stack would stall, or "" if it must not.
func lineOf(stack callers) (line string) {
	in := func(f runtime.Frame, prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(f.Function, p) })
	}
	frames := runtime.CallersFrames(slices.DeleteFunc(stack[:], func(pc uintptr) bool { return pc == 0 }))
	for more := true; more; {
		var f runtime.Frame
		switch f, more = frames.Next(); {
		case in(f, bystanders...):
			return ""
		case line != "" || in(f, primitives...):
		case in(f, stallable...) && !in(f, harness):
			line = fmt.Sprintf("%s:%d", path.Base(f.Function), f.Line)
		default:
			return ""
		}
	}
	return line
}

// lateTimes are how long a late connection delivers nothing.
var lateTimes = []time.Duration{700 * time.Millisecond, 2 * time.Second, 5 * time.Second, 12 * time.Second}

// doLateConn delays one connection from A to B, starting at one of their next writes. All other
// connections between them overtake it.
func (w *simulation) doLateConn(x step, a, b *member, _ *source) {
	if a == b {
		b = w.members[(a.i+1)%len(w.members)]
	}
	d := lateTimes[x.N]
	release := w.net.HoldStream(a.ip, b.ip, w.draw(8))
	w.addTimedFault(faultLateConn, d, a, b)
	w.tasks.Go(func() {
		time.Sleep(d)
		if release() {
			w.countFault("late connection", "a connection from %s to %s was late", a.name, b.name)
		}
	})
	switch w.draw(4) {
	case 0:
		w.writeEntries(a, 1)
	case 1:
		w.doTransfer(x, b, nil, nil)
	}
}
