package sim_test

import (
	"context"
	"net/http"
	"slices"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cmd/internal/app"
)

// faultKind classifies the faults of a member for the checker.
type faultKind string

const (
	faultNetwork     faultKind = "network"
	faultPause       faultKind = "pause"
	faultDown        faultKind = "down"
	faultNoReceivers faultKind = "receivers out of reach"
	faultClock       faultKind = "clock"
	faultStall       faultKind = "stall"
	faultLateConn    faultKind = "late connection"
	faultDisk        faultKind = "disk"
	// faultRemoved lasts from the request to remove a node until it starts as a new node.
	faultRemoved faultKind = "removed"
)

// perform executes a step.
func (w *simulation) perform(x step) {
	w.logf("STEP %s", x)
	if !slices.Contains([]op{opFire, opResolve, opFlap, opSourceOff, opStart, opPromised}, x.Op) {
		defer w.checker.markDisturbed()
	}
	a, b, s := w.members[x.A], w.members[x.B], (*source)(nil)
	if len(w.alerts) > 0 {
		s = w.alerts[x.Alert]
	}
	if do, ok := w.actions()[x.Op]; ok {
		do(x, a, b, s)
		return
	}
	panic("BUG: no such op: " + string(x.Op))
}

type action func(x step, a, b *member, s *source)

// actions returns the implementation of each op.
func (w *simulation) actions() map[op]action {
	return map[op]action{
		opFire:    func(_ step, _, _ *member, s *source) { s.set(true) },
		opResolve: func(_ step, _, _ *member, s *source) { s.set(false) },
		opFlap: func(x step, _, _ *member, s *source) {
			was := s.truth().firing
			s.set(!was)
			w.tasks.Go(func() { time.Sleep(time.Duration(x.N+1) * 300 * time.Millisecond); s.set(was) })
		},
		opSourceOff: func(_ step, _, _ *member, s *source) { s.setOn(false) },
		opSourceOn:  func(_ step, _, _ *member, s *source) { s.reachAll(); s.setOn(true) },
		opReach:     w.doReach,
		opSilence:   w.doSilence,
		opUnsilence: w.doUnsilence,
		opSilenceRace: func(x step, a, b *member, s *source) {
			w.whenDue(x, s, func() { w.doSilence(x, a, b, s) })
		},
		opConfigRace: func(x step, a, _ *member, s *source) {
			w.whenDue(x, s, func() { w.checker.versions.Add(1); a.writeConfig(int(w.checker.versions.Load())); w.reload(a) })
		},
		opConfig: func(_ step, a, _ *member, _ *source) {
			w.checker.versions.Add(1)
			a.writeConfig(int(w.checker.versions.Load()))
			w.reload(a)
		},
		opReload:   func(_ step, a, _ *member, _ *source) { w.reload(a) },
		opTransfer: w.doTransfer,
		opCut:      func(_ step, a, _ *member, _ *source) { w.cutOff(a) },
		opCutLeader: func(_ step, _, _ *member, _ *source) {
			if l := w.leader(); l != nil {
				w.cutOff(l)
			}
		},
		opSplit: func(_ step, a, b *member, _ *source) {
			for i, m := range w.members {
				for j, o := range w.members {
					if (i <= min(a.i, b.i)) != (j <= min(a.i, b.i)) {
						w.cut(m, o)
					}
				}
			}
		},
		opPart:   func(_ step, a, b *member, _ *source) { w.cut(a, b); w.cut(b, a) },
		opOneWay: func(_ step, a, b *member, _ *source) { w.cut(a, b) },
		opAlone: func(step, *member, *member, *source) {
			for _, m := range w.members {
				w.cutOff(m)
			}
		},
		opFlapLink: w.doFlapLink,
		opBlock:    w.doBlock,
		opLoss: func(x step, a, b *member, _ *source) {
			w.checker.markPartitioned(a, b)
			w.net.Loss(a.ip, b.ip, 0.15*float64(x.N+1))
			w.checker.addFault(faultNetwork, a, b)
		},
		opDelay: func(x step, a, b *member, _ *source) {
			w.checker.markPartitioned(a, b)
			w.net.Delay(a.ip, b.ip, time.Duration(x.N+1)*60*time.Millisecond)
			w.checker.addFault(faultNetwork, a, b)
		},
		opUnreach: func(_ step, a, _ *member, _ *source) {
			for _, r := range w.receivers {
				w.net.Split([]string{a.ip}, []string{r.ip})
			}
			w.checker.addFault(faultNoReceivers, a)
		},
		opHeal:     func(step, *member, *member, *source) { w.heal() },
		opPause:    func(x step, a, _ *member, _ *source) { w.pause(a, time.Duration(x.N+1)*4*time.Second) },
		opStall:    w.doStall,
		opSuspend:  w.doStall,
		opLateConn: w.doLateConn,
		opDiskSlow: w.doDisk,
		opDiskHang: w.doDisk,
		opDiskFail: w.doDisk,
		opDiskOK:   w.doRepairDisks,
		opPowerCut: w.doPowerCut,
		opJoin:     w.doJoin,
		opLeave:    w.doLeave,
		opRemove:   w.doRemove,
		opAbsent:   w.doAbsent,
		opApply:    w.doApply,
		opRestore:  w.doRestore,
		opCrash:    func(_ step, a, _ *member, _ *source) { a.kill() },
		opKillAll: func(step, *member, *member, *source) {
			w.recordOutage()
			for _, m := range w.members {
				m.kill()
			}
		},
		opKillSender: w.doKillSender,
		opSplitBrain: w.doSplitBrain,
		opIsolate:    w.doIsolate,
		opEmergency:  w.doEmergency,
		opAck:        w.doAck,
		opUnack:      w.doUnack,
		opStart:      w.doStart,
		opPromised:   w.doPromised,
		opStop:       func(_ step, a, _ *member, _ *source) { a.stop() },
		opWipe: func(_ step, a, _ *member, _ *source) {
			if !w.checker.wiped && !w.checker.hasTwoVoters() && !w.isRemoving() {
				w.checker.wiped = true
				w.excuseUnmergedSilences(a)
				a.kill()
				a.discardDisk()
			}
		},
		opClock: w.doClock,
		opRefuse: func(step, *member, *member, *source) {
			w.setResponseMode(responseMode{status: http.StatusInternalServerError})
		},
		opBusy: func(x step, _, _ *member, _ *source) {
			w.setResponseMode(responseMode{status: http.StatusTooManyRequests, retryAfter: x.N + 1})
		},
		opNoResponse: func(step, *member, *member, *source) { w.setResponseMode(responseMode{drop: true}) },
		opSlow: func(x step, _, _ *member, _ *source) {
			w.setResponseMode(responseMode{before: time.Duration(x.N+1) * time.Second})
		},
		opLate: func(x step, _, _ *member, _ *source) {
			w.setResponseMode(responseMode{after: time.Duration(x.N+1) * 3 * time.Second})
		},
		opReceiversOK: func(step, *member, *member, *source) { w.setResponseMode(responseMode{}) },
	}
}

// doStart starts A unless it is running. Its DNS name resolves after N seconds, if it did not
// before. A node that was removed from the cluster restarts as a new node.
func (w *simulation) doStart(x step, a, _ *member, _ *source) {
	if a.isStopping() {
		return
	}
	if a.removalState() == removed {
		w.resetRemoved(a)
	}
	if node, _ := a.runningNode(); node != nil {
		return
	}
	w.tasks.Go(func() {
		time.Sleep(time.Duration(x.N) * time.Second)
		w.net.Name(a.name, a.ip)
	})
	a.start()
	w.checker.clearFault(faultDown, a)
}

// doPromised waits until a node takes part in a new bootstrap attempt.
func (w *simulation) doPromised(step, *member, *member, *source) {
	for end := time.Now().Add(15 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for _, m := range w.members {
			node, _ := m.runningNode()
			if node == nil {
				continue
			}
			if id := node.Cluster().Peers.Hello().Bootstrap; id != "" && !w.bootstraps[id] {
				w.bootstraps[id] = true
				w.logf("%s has promised to be part of a new cluster", m.name)
				return
			}
		}
	}
}

func (w *simulation) setResponseMode(m responseMode) {
	for _, r := range w.receivers {
		r.set(m)
	}
	w.checker.receiversChanged(m == responseMode{})
}

func (w *simulation) cut(from, to *member) {
	if from == to {
		return
	}
	w.net.Cut(from.ip, to.ip)
	w.checker.markPartitioned(from, to)
	w.checker.addFault(faultNetwork, from, to)
}

func (w *simulation) cutOff(m *member) {
	w.checker.mu.Lock()
	if w.checker.cutOffAt[m].IsZero() {
		w.checker.cutOffAt[m] = time.Now()
	}
	w.checker.mu.Unlock()
	for _, o := range w.members {
		w.cut(m, o)
		w.cut(o, m)
	}
}

func (w *simulation) heal() {
	w.net.Heal()
	w.checker.markHealed()
	w.checker.clearFault(faultNetwork, w.members...)
	w.checker.clearFault(faultNoReceivers, w.members...)
}

func (w *simulation) doReach(x step, a, b *member, s *source) {
	if x.N%2 == 0 {
		s.reachOnly(a.i)
	} else {
		s.reachOnly(a.i, b.i)
	}
}

func (w *simulation) doFlapLink(x step, a, _ *member, _ *source) {
	w.tasks.Go(func() {
		for range x.N + 2 {
			w.cutOff(a)
			time.Sleep(700 * time.Millisecond)
			w.checker.markDisturbed()
			for _, o := range w.members {
				w.net.Mend(a.ip, o.ip)
				w.net.Mend(o.ip, a.ip)
			}
			time.Sleep(700 * time.Millisecond)
			w.checker.markDisturbed()
		}
		w.heal() // heal all network faults, since the checker considers them over from here on
	})
}

func (w *simulation) doBlock(x step, a, b *member, _ *source) {
	if a == b {
		return
	}
	protocol := clustertest.UDP
	if x.N%2 == 1 {
		protocol = clustertest.TCP
	}
	w.checker.markPartitioned(a, b)
	w.net.Block(a.ip, b.ip, protocol)
	w.checker.addFault(faultNetwork, a, b)
}

// pause takes a member off the network for d. Sources and operators cannot reach it either.
func (w *simulation) pause(a *member, d time.Duration) {
	a.mu.Lock()
	if end := time.Now().Add(d); end.After(a.pausedUntil) {
		a.pausedUntil = end
	}
	a.mu.Unlock()
	w.checker.addFault(faultPause, a)
	w.net.Freeze(a.ip)
	w.timers.Go(func() {
		time.Sleep(d)
		a.mu.Lock()
		over := !time.Now().Before(a.pausedUntil)
		a.mu.Unlock()
		if over {
			w.net.Thaw(a.ip)
			w.checker.clearFault(faultPause, a)
			w.logf("%s resumes", a.name)
		}
	})
}

// addTimedFault records a fault of the members for d, or until a later fault of the same kind ends.
func (w *simulation) addTimedFault(kind faultKind, d time.Duration, members ...*member) {
	w.checker.addFault(kind, members...)
	for _, m := range members {
		key := memberFault{m, kind}
		w.checker.mu.Lock()
		if end := time.Now().Add(d); end.After(w.checker.faultEnds[key]) {
			w.checker.faultEnds[key] = end
		}
		w.checker.mu.Unlock()
		w.timers.Go(func() {
			time.Sleep(d)
			w.checker.mu.Lock()
			over := !time.Now().Before(w.checker.faultEnds[key])
			w.checker.mu.Unlock()
			if over {
				w.checker.clearFault(kind, m)
			}
		})
	}
}

// doClock sets A's clock, unless another clock is already wrong.
func (w *simulation) doClock(x step, a, _ *member, _ *source) {
	skew := []time.Duration{0, time.Hour, -time.Hour, 2 * time.Minute}[x.N]
	for _, m := range w.members {
		if m != a && m.clockOffset.Load() != 0 {
			return
		}
	}
	a.clockOffset.Store(int64(skew))
	if skew == 0 {
		w.checker.clearFault(faultClock, a)
	} else {
		w.checker.addFault(faultClock, a)
	}
}

// goOnNode calls f in the background as part of m's process, so that later steps do not wait for
// it. It does nothing unless m is up.
func (w *simulation) goOnNode(m *member, f func(node *app.Node)) {
	node, up := m.up()
	if !up {
		return
	}
	p := m.current()
	w.tasks.Go(func() {
		p.run(func() { f(node) })
		w.checker.markDisturbed()
	})
}

func (w *simulation) reload(m *member) {
	w.goOnNode(m, func(node *app.Node) {
		err := node.Reload(context.Background())
		w.logf("%s reloaded: %v", m.name, err)
	})
}

func (w *simulation) doTransfer(_ step, a, _ *member, _ *source) {
	w.goOnNode(a, func(node *app.Node) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		err := node.Cluster().Members.TransferLeadership(ctx, "")
		if err != nil {
			w.logf("%s failed to transfer leadership: %v", a.name, err)
			return
		}
		w.countFault("transfer-leadership", "%s transferred leadership", a.name)
	})
}

// doSplitBrain makes two isolated nodes notify different alerts of one group.
func (w *simulation) doSplitBrain(_ step, a, b *member, _ *source) {
	for _, m := range w.members {
		w.cutOff(m)
	}
	time.Sleep(time.Second)
	for i, m := range []*member{a, b} {
		w.alerts[i].reachOnly(m.i)
		w.alerts[i].set(true)
	}
	time.Sleep(peerTimeout + healTime + groupWait + slack)
	w.heal()
	for _, s := range w.alerts[:2] {
		s.reachAll()
	}
}

// doIsolate cuts a node off from all nodes and sources.
func (w *simulation) doIsolate(_ step, a, _ *member, _ *source) {
	w.cutOff(a)
	var others []int
	for _, m := range w.members {
		if m != a {
			others = append(others, m.i)
		}
	}
	for _, s := range w.alerts {
		s.reachOnly(others...)
	}
	time.Sleep(alertTTL + groupInterval + isolationTime/2)
	w.heal()
	for _, s := range w.alerts {
		s.reachAll()
	}
}

// doEmergency makes a node create a silence without a quorum.
func (w *simulation) doEmergency(x step, a, b *member, s *source) {
	w.cutOff(a)
	time.Sleep(time.Duration(x.N+1) * 5 * time.Second)
	w.doSilence(x, a, b, s)
}

// doKillSender changes an alert and kills the node that notifies the change.
func (w *simulation) doKillSender(_ step, _, _ *member, s *source) {
	r := w.receiverOf(s)
	r.mu.Lock()
	trap := make(chan *member, 1)
	r.trap = trap
	r.mu.Unlock()
	s.set(!s.truth().firing)
	select {
	case m := <-trap:
		m.kill()
		w.logf("%s was killed while sending", m.name)
	case <-time.After(3 * groupInterval):
	}
	r.mu.Lock()
	r.trap = nil
	r.mu.Unlock()
}

// whenDue fires an alert and calls do around the time that its notification is due.
func (w *simulation) whenDue(x step, s *source, do func()) {
	s.set(true)
	w.tasks.Go(func() {
		time.Sleep(groupWait + time.Duration(x.N)*40*time.Millisecond)
		do()
		w.checker.markDisturbed()
	})
}

func (w *simulation) doSilence(_ step, a, _ *member, s *source) {
	w.goOnNode(a, func(node *app.Node) { w.silence(a, node, s.name) })
}

func (w *simulation) doUnsilence(_ step, a, _ *member, s *source) {
	w.goOnNode(a, func(node *app.Node) {
		for _, id := range w.checker.takeSilences(s.name) {
			resp := callAPI(node, http.MethodDelete, "/api/v2/silence/"+id, "")
			w.logf("%s expires the silence of %s: %d", a.name, s.name, resp.Code)
		}
	})
}
