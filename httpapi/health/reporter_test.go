package health

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/tally"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// fakeNode implements the methods that Ready and Run call.
type fakeNode struct {
	Dispatcher
	Configs
	status   model.NodeStatus
	degraded bool
	defers   bool
	running  *config.Config
}

func (n *fakeNode) Status() model.Status           { return model.Status{Node: n.status} }
func (n *fakeNode) Now() time.Time                 { return time.Now() }
func (n *fakeNode) DefersToMemberUntil() time.Time { return time.Time{} }
func (n *fakeNode) DefersToPeers() bool            { return n.defers }
func (n *fakeNode) StartDelayEnd() time.Time       { return time.Time{} }
func (n *fakeNode) Unloadable() uint64             { return 0 }
func (n *fakeNode) Running() *config.Config        { return n.running }

func (*fakeNode) FailedKeys() map[model.DeliveryKey]model.Millis                    { return nil }
func (*fakeNode) Undelivered(func(model.DeliveryKey) bool) []dispatcher.Undelivered { return nil }

func (n *fakeNode) DegradedSince() time.Time {
	if n.degraded {
		return time.Now()
	}
	return time.Time{}
}

func (n *fakeNode) options() ReporterOptions {
	noResults := func() (tally.Day, error) { return tally.Day{}, nil }
	return ReporterOptions{
		Cluster: n, Dispatcher: n, Configs: n, Tally: noResults, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		AlertmanagerPeers: func() []string { return nil },
	}
}

func TestReady(t *testing.T) {
	type status = model.NodeStatus
	loaded := &config.Config{}
	for name, c := range map[string]struct {
		node  fakeNode
		ready bool
	}{
		"follower":                      {fakeNode{status: status{State: model.StateFollower}}, true},
		"member without a leader":       {fakeNode{status: status{State: model.StateCandidate}}, true},
		"member without a vote":         {fakeNode{status: status{State: model.StateFollower, Joining: true}}, false},
		"no vote, notifying":            {fakeNode{status: status{State: model.StateFollower, Joining: true}, degraded: true, running: loaded}, true},
		"about to get a vote":           {fakeNode{status: status{State: model.StateFollower, Joining: true, SeesCluster: true}, degraded: true, running: loaded}, false},
		"no cluster, not yet notifying": {fakeNode{status: status{State: model.StateWaiting}, running: loaded}, false},
		"no cluster, no configuration":  {fakeNode{status: status{State: model.StateWaiting}, degraded: true}, false},
		"no cluster, notifying":         {fakeNode{status: status{State: model.StateWaiting}, degraded: true, running: loaded}, true},
		"about to join a cluster":       {fakeNode{status: status{State: model.StateWaiting, SeesCluster: true}, degraded: true, running: loaded}, false},
		"removed, cluster is reachable": {fakeNode{status: status{State: model.StateRemoved}, degraded: true, defers: true, running: loaded}, false},
		"removed and isolated":          {fakeNode{status: status{State: model.StateRemoved}, degraded: true, running: loaded}, true},
	} {
		if err := NewReporter(c.node.options()).Ready(); (err == nil) != c.ready {
			t.Errorf("%s: Ready() = %v, want ready: %t", name, err, c.ready)
		}
	}
}

func TestRunRefreshesDeliveryWarnings(t *testing.T) {
	config.UseDefaultMatcherSyntax()
	const yaml = "route: {receiver: team}\nreceivers: [{name: team, webhook_configs: [{url: 'http://hook.test/'}]}]\n"
	running, err := config.Load(&model.ConfigVersion{YAML: []byte(yaml)}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	key := model.DeliveryKey{Receiver: "team", Integration: running.Receivers["team"].Integrations[0].Identity()}
	synctest.Test(t, func(t *testing.T) {
		var recovered atomic.Bool
		o := (&fakeNode{running: running}).options()
		o.History = func(model.HistoryQuery) ([]model.Delivery, error) { return nil, nil }
		o.Tally = func() (tally.Day, error) {
			at := model.MillisOf(time.Now())
			results := tally.Integration{IsFailing: !recovered.Load(), Failure: tally.Failure{Times: 2, Since: at, Last: at}}
			return tally.Day{Integrations: map[tally.Key]tally.Integration{tally.KeyOf(key): results}}, nil
		}
		r := NewReporter(o)
		go r.Run(t.Context())
		if got := r.failingStatus(); got != nil {
			t.Errorf("before the first refresh: warnings = %v, want none", got)
		}
		time.Sleep(refreshInterval + time.Second)
		want := "failing for Webhook of team since 2000-01-01 00:00:10 UTC, 2 times"
		if got := r.failingStatus(); len(got) != 1 || !strings.Contains(got[0].Warning, want) {
			t.Errorf("warnings = %v, want %q", got, want)
		}
		recovered.Store(true)
		time.Sleep(refreshInterval)
		if got := r.failingStatus(); len(got) != 0 {
			t.Errorf("after a success: warnings = %v, want none", got)
		}
	})
}

// A partly delivered notification is not retried, so the warning must not claim that it is.
func TestPartialDeliveryWarning(t *testing.T) {
	partly := []doctor.FailingIntegration{{Receiver: "team", Integration: "email", Partly: true, Times: 1}}
	if got := NewReporter(new(fakeNode).options()).failureWarnings(partly); len(got) != 1 || !strings.Contains(got[0].Warning, "truncated") || strings.Contains(got[0].Warning, "retrying") {
		t.Errorf("warnings = %v, want one about truncation that promises no retry", got)
	}
}

func TestPassedTestShowsBeforeTheNextRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewReporter(new(fakeNode).options())
		r.failing.Store(&[]model.FailingIntegration{{Receiver: "ops", Integration: "slack/1"}, {Receiver: "ops", Integration: "slack/2"}})
		r.RecordPassedTest(model.DeliveryKey{Receiver: "ops", Integration: "slack/1"})
		if got := r.failingStatus(); !got[0].PassedTest || got[1].PassedTest {
			t.Errorf("after the test: failingStatus() = %+v, want only the first to have passed", got)
		}
		time.Sleep(2 * refreshInterval)
		if got := r.failingStatus(); got[0].PassedTest {
			t.Errorf("after two refreshes: failingStatus() = %+v, want a plain failure", got)
		}
	})
}
