package dispatcher_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	amalert "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/eventrecorder"
	"github.com/prometheus/alertmanager/featurecontrol"
	amnotify "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// postedAlert returns the alert of a step that posts one.
func (b *inbox) postedAlert(step storyStep) alert.Alert {
	f := b.firings[step.firing]
	a := newAlert(f.name+" job="+f.job, b.t0.Add(f.from), b.t0.Add(step.endsAt), time.Now())
	a.Annotations = alert.NewAnnotations(map[string]string{"n": fmt.Sprint(step.firing)})
	return a
}

// alertmanagerTrio is a cluster of three Alertmanagers, which gossip their notification logs.
type alertmanagerTrio struct {
	*inbox
	nodes   [3]*alertmanager
	isDown  [3]atomic.Bool
	isSplit atomic.Bool
}

func (s *story) playAlertmanagers(t *testing.T) *inbox {
	c := &alertmanagerTrio{inbox: &inbox{story: s}}
	synctest.Test(t, func(t *testing.T) {
		c.t0 = time.Now()
		for i := range c.nodes {
			c.nodes[i] = newAlertmanager(t, &scenario{config: s.config})
			c.nodes[i].log.SetBroadcast(c.gossip)
			c.startDispatcher(i)
		}
		for _, step := range s.steps {
			time.Sleep(step.at - time.Since(c.t0))
			synctest.Wait()
			for i := range c.nodes {
				c.apply(t, i, step)
			}
		}
	})
	return c.inbox
}

func (c *alertmanagerTrio) apply(t *testing.T, i int, step storyStep) {
	switch u := c.nodes[i]; {
	case step.op == "start" && i == step.node:
		u.alerts = newAlertmanager(t, &scenario{config: c.config}).alerts // they are only in memory
		c.isDown[i].Store(false)
		c.startDispatcher(i)
	case step.op == "silence":
		u.apply(scenarioEvent{create: step.silence})
	case c.isDown[i].Load():
	case step.op == "post":
		a := c.postedAlert(step)
		if err := u.alerts.Put(t.Context(), a.ToUpstream()); err != nil {
			t.Error(err)
		}
	case step.op == "reload":
		u.dispatcher.Stop()
		c.startDispatcher(i)
	case step.op == "stop" && i == step.node, step.op == "end":
		u.dispatcher.Stop()
		c.isDown[i].Store(true)
	case step.op == "split", step.op == "heal":
		c.isSplit.Store(step.op == "split")
		c.gossip(orPanic(u.log.MarshalBinary()))
	}
}

func (c *alertmanagerTrio) startDispatcher(i int) {
	u, events := c.nodes[i], eventrecorder.NopRecorder()
	wait := func() (d time.Duration) {
		for ahead := range i {
			if !c.isDown[ahead].Load() && !c.isSplit.Load() {
				d += 15 * sec
			}
		}
		return d
	}
	timeout := func(d time.Duration) time.Duration { return max(d, amnotify.MinTimeout) + wait() }
	hooks := map[string][]amnotify.Integration{"hook": {amnotify.NewIntegration(c, c.story, "webhook", 0, "hook")}}
	builder := amnotify.NewPipelineBuilder(prometheus.NewRegistry(), featurecontrol.NoopFlags{}, events)
	stage := builder.New(hooks, wait, u.inhibitor, u.silencer, u.intervals, u.log, nil)
	u.dispatcher = dispatch.NewDispatcher(u.alerts, u.routes, stage, u.intervals, timeout, time.Minute, nil, u.logger, events, nil, nil)
	go u.dispatcher.Run(time.Now())
}

func (c *alertmanagerTrio) gossip(entries []byte) {
	if c.isSplit.Load() {
		return
	}
	for _, u := range c.nodes {
		go func() { // the sender's log is locked
			if err := u.log.Merge(entries); err != nil {
				u.t.Error(err)
			}
		}()
	}
}

// Notify implements Alertmanager's Notifier.
func (c *alertmanagerTrio) Notify(ctx context.Context, alerts ...*amalert.Alert) amnotify.NotifyVerdict {
	var m inboxMessage
	for _, a := range alerts {
		m.add(string(a.Annotations["n"]), a.Resolved())
	}
	if res := c.receive(ctx, m); res.Err != nil {
		return amnotify.Retry(res.RetryAfter, res.Err, amnotify.DefaultReason)
	}
	return amnotify.Success()
}

// tocsinTrio is a cluster of three Tocsin nodes.
type tocsinTrio struct {
	*inbox
	cluster *testCluster
	// nodes has nil for a node that is down.
	nodes     []*node
	configRev uint64
	isSplit   atomic.Bool
}

func (s *story) playTocsin(t *testing.T) *inbox {
	c := &tocsinTrio{inbox: &inbox{story: s}, configRev: 1}
	withCluster(t, 3, s.config, func(tc *testCluster) {
		c.t0 = tc.t0
		c.cluster = tc
		c.nodes = slices.Clone(tc.nodes)
		tc.respond = c.respond
		tc.gossip.partitioned = func(_, _ model.NodeID) bool { return c.isSplit.Load() }
		for _, step := range s.steps {
			tc.sleepUntil(step.at)
			c.apply(step)
		}
	})
	return c.inbox
}

func (c *tocsinTrio) respond(ctx context.Context, _ int, sent *notify.Message) notify.Result {
	var m inboxMessage
	for _, a := range sent.Alerts {
		if !a.Resolved || c.sendResolved {
			m.add(a.Alert.Annotations.Get("n"), a.Resolved)
		}
	}
	return c.receive(ctx, m)
}

func (c *tocsinTrio) running() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == nil })
}

func (c *tocsinTrio) apply(step storyStep) {
	switch tc := c.cluster; step.op {
	case "post":
		for _, n := range c.running() {
			n.Post([]alert.Alert{c.postedAlert(step)})
		}
	case "silence":
		tc.applyEvent(scenarioEvent{create: step.silence})
	case "reload":
		c.configRev++
		tc.ledger.setConfig(c.configRev)
		for _, n := range c.running() {
			n.apply(c.configRev, c.config)
		}
	case "stop":
		ctx, cancel := context.WithTimeout(tc.t.Context(), sec)
		defer cancel()
		_ = c.nodes[step.node].Stop(ctx) // fails if it aborts a send
		c.nodes[step.node] = nil
		c.updateQuorum()
	case "start":
		n := tc.addNode(step.node, len(c.nodes), func(o *dispatcher.Options) { o.LeftAt = time.Now() }) // it has saved nothing
		for r := range c.running()[0].store.All() {
			n.Merge([]alert.Alert{*r.Load()})
		}
		c.nodes[step.node] = n
		c.updateQuorum()
		n.apply(c.configRev, c.config)
	case "split", "heal":
		c.isSplit.Store(step.op == "split")
		c.updateQuorum()
	}
}

// updateQuorum tells each running node its rank, and whether it has a quorum.
func (c *tocsinTrio) updateQuorum() {
	running := c.running()
	for rank, n := range running {
		reachable := len(running)
		if c.isSplit.Load() {
			rank, reachable = 0, 1
		}
		n.ledger.mu.Lock()
		n.ledger.rank = rank
		n.ledger.numNodes = reachable
		n.ledger.reachable = reachable
		n.ledger.mu.Unlock()
		if reachable > 1 {
			n.regainQuorum()
		} else if n.ledger.Quorum().Held {
			n.loseQuorum()
		}
	}
}
