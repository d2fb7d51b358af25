package sim_test

import (
	"slices"
	"strings"
	"time"
)

// pressButton presses Ack, even if no node runs. It returns while the press may still be under way,
// and sometimes crashes and restarts the listener then.
func (r *rotationRun) pressButton() {
	p, listener := r.chat.draw(r.multiSite, r.presses), r.chat.telegram.Listener()
	delay, kills := r.randomDuration(10*time.Millisecond), r.rng.IntN(3) == 0
	if p == nil {
		return
	}
	if p.number == len(r.presses) {
		r.presses = append(r.presses, p)
	}
	for _, a := range r.targetsOf(p) {
		r.acked[a] = true
	}
	r.logf("%v presses", p)
	r.wantAnswers[p] = len(r.chat.answersTo(p)) + 1
	r.chat.deliver(p)
	time.Sleep(delay)
	for _, m := range r.site.running() {
		if kills && m.host.ip == listener {
			r.kill(m)
			r.start(m) // so that the later steps do not depend on which node listens
		}
	}
}

// targetsOf returns the firing alerts that a press applies to.
func (r *rotationRun) targetsOf(p *press) []*alertRule {
	return slices.DeleteFunc(r.firing(), func(a *alertRule) bool {
		return p.forged || !p.message.shows("alertname", a.name)
	})
}

// checkPressesAreAnswered checks that any running node is enough to get an answer in time.
func (r *rotationRun) checkPressesAreAnswered() {
	if len(r.site.running()) == 0 || time.Since(r.steppedAt) <= reachTime {
		return
	}
	for p, want := range r.wantAnswers {
		if len(r.chat.answersTo(p)) < want {
			r.violate("%v has no answer", p)
		}
	}
}

// checkPresses checks, after the faults, that every press has been carried out, and has had no other
// effect.
func (r *rotationRun) checkPresses() {
	ackedBy := func(m *machine, by string) (names []string) {
		for _, ack := range m.acksBy(by) {
			for _, a := range ack.Alerts {
				names = append(names, a.Labels["alertname"])
			}
		}
		slices.Sort(names)
		return names
	}
	for _, p := range r.presses {
		var want []string
		for _, a := range r.targetsOf(p) {
			want = append(want, a.name)
		}
		slices.Sort(want)
		answers := r.chat.answersTo(p)
		r.logf("%v applies to %v, and has the answers %+v", p, want, answers)
		done := slices.ContainsFunc(answers, func(a pressAnswer) bool { return a.done })
		if slices.ContainsFunc(answers, func(a pressAnswer) bool { return strings.Contains(a.text, "not valid") != p.forged }) {
			r.violate("%v has a wrong answer about its signature", p)
		}
		for _, m := range r.site.machines {
			// A node may die between the acknowledgement and the answer.
			if got := ackedBy(m, p.user()); (done || len(got) > 0) && !slices.Equal(got, want) {
				r.violate("%v has acknowledged %v on %s, want %v", p, got, m.host.ip, want)
			}
			all := ackedBy(m, "")
			if slices.ContainsFunc(want, func(name string) bool { return !slices.Contains(all, name) }) {
				r.violate("%v applies to %v, but %s has acknowledgements only for %v", p, want, m.host.ip, all)
			}
		}
	}
}
