package dispatcher_test

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	amalert "github.com/prometheus/alertmanager/alert"
	amconfig "github.com/prometheus/alertmanager/config"
	amreceiver "github.com/prometheus/alertmanager/config/receiver"
	"github.com/prometheus/alertmanager/eventrecorder"
	"github.com/prometheus/alertmanager/featurecontrol"
	amnotify "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/template"
	"github.com/prometheus/client_golang/prometheus"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// playTocsin returns the services with Tocsin's messages, and the plan of each edit.
func (s *pageScenario) playTocsin(t *testing.T) (network *pagedNetwork, plans []editPlan) {
	k := &acks{}
	withCluster(t, s.nodes, "route: {receiver: none}\nreceivers: [{name: none}]", func(tc *testCluster) {
		network = newPagedNetwork(s)
		options := config.Options{Dial: network.dial}
		s.writeFiles(t, s.versions[0])
		running := tc.applyVersion(s.filesOf(s.versions[0], s.config, 1), options)
		for _, e := range s.events {
			tc.sleepUntil(e.at)
			tc.applyEvent(e)
			if e.ack != nil {
				tc.acknowledge(k, e.ack)
			}
			if e.version != nil {
				s.writeFiles(t, *e.version)
			}
			if e.edit != "" {
				next := s.filesOf(*e.version, e.edit, running.Rev+1)
				plans = append(plans, tc.planEdit(k, running, orPanic(config.Load(next, options))))
				running = tc.applyVersion(next, options)
			}
		}
	}, k.use)
	return network, plans
}

// filesOf returns a version, whose alertmanager.yml is given, as the cluster would store it now.
func (s *pageScenario) filesOf(v pagedVersion, yaml string, rev uint64) *model.ConfigVersion {
	return &model.ConfigVersion{
		Rev: rev, Stamp: model.MillisOf(time.Now()), YAML: []byte(yaml), Tocsin: []byte(s.extensionsOf(v)),
		Templates: []model.ConfigFile{{Name: keyTemplateFile, Text: []byte(v.keyTemplate())}},
	}
}

func (tc *testCluster) acknowledge(k *acks, a *plannedAck) {
	var specs []string
	for _, f := range a.firings {
		spec := f.name()
		for name, value := range f.labels {
			spec += " " + string(name) + "=" + string(value)
		}
		specs = append(specs, spec)
	}
	k.set(append(slices.Collect(k.Records(model.RecordAck)), k.recordFor(tc, a.to-a.from, specs...))...)
}

// applyVersion applies a configuration with its real integrations, and returns it.
func (tc *testCluster) applyVersion(v *model.ConfigVersion, o config.Options) (c *config.Config) {
	tc.ledger.mu.Lock()
	tc.ledger.config = v.Rev
	tc.ledger.mu.Unlock()
	for _, n := range tc.nodes {
		var err error
		if c, err = config.Load(v, o); err == nil {
			err = n.ApplySetup(dispatcher.NewSetup(c, nil))
		}
		if err != nil {
			tc.t.Fatal(err)
		}
	}
	return c
}

// upstreamTemplates holds Alertmanager's templates by the text of keyTemplateFile, because parsing them is slow.
var upstreamTemplates sync.Map

func upstreamTemplate(text string) *template.Template {
	if t, ok := upstreamTemplates.Load(text); ok {
		return t.(*template.Template)
	}
	t := orPanic(template.FromGlobs(nil))
	t.ExternalURL = &url.URL{}
	upstreamTemplates.Store(text, orPanic(t, t.Parse(strings.NewReader(text))))
	return t
}

// playAlertmanager returns the services with Alertmanager's messages.
func (s *pageScenario) playAlertmanager(t *testing.T) (network *pagedNetwork) {
	synctest.Test(t, func(t *testing.T) {
		network = newPagedNetwork(s)
		u := newAlertmanager(t, s.scenario)
		builder := amnotify.NewPipelineBuilder(prometheus.NewRegistry(), featurecontrol.NoopFlags{}, eventrecorder.NopRecorder())
		routing := make(amnotify.RoutingStage)
		load := func(yaml string) {
			noWait := func() time.Duration { return 0 }
			clear(routing)
			maps.Copy(routing, builder.New(network.upstreamReceivers(yaml), noWait, u.inhibitor, u.silencer, u.intervals, u.log, nil))
		}
		s.writeFiles(t, s.versions[0])
		load(s.config)
		u.play(s.scenario, routing, func(e scenarioEvent) {
			u.apply(e)
			if e.version != nil {
				s.writeFiles(t, *e.version)
			}
			if e.edit != "" {
				load(e.edit)
			}
		})
	})
	return network
}

func (n *pagedNetwork) upstreamReceivers(yaml string) map[string][]amnotify.Integration {
	all, templates := make(map[string][]amnotify.Integration), upstreamTemplate(n.versionAt(time.Since(n.t0)).keyTemplate())
	for _, r := range orPanic(amconfig.Load(yaml)).Receivers {
		all[r.Name] = nil
		for _, i := range orPanic(amreceiver.BuildReceiverIntegrations(r, templates, nil, commoncfg.WithDialContextFunc(n.dial))) {
			all[r.Name] = append(all[r.Name], amnotify.NewIntegration(luckyRetrier{&i, n}, &i, i.Name(), i.Index(), r.Name))
		}
	}
	return all
}

// luckyRetrier replaces Alertmanager's random back-off with its best outcome: a retry at the end of the outage.
type luckyRetrier struct {
	integration *amnotify.Integration
	network     *pagedNetwork
}

func (r luckyRetrier) Notify(ctx context.Context, alerts ...*amalert.Alert) amnotify.NotifyVerdict {
	for {
		verdict := r.integration.Notify(ctx, alerts...)
		if verdict.Err() == nil || !verdict.ShouldRetry() {
			return verdict
		}
		var recovered <-chan time.Time
		if o := r.network.outageAt(time.Since(r.network.t0)); o != nil {
			recovered = time.After(o.to - time.Since(r.network.t0))
		}
		select {
		case <-recovered:
		case <-ctx.Done():
			return verdict
		}
	}
}
