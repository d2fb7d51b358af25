package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"tocsin/cmd/bench/load"
	"tocsin/cmd/bench/server"
)

const (
	// staggerDelay is how long a flush can still cause work after the first node has notified.
	// Alertmanager's third node waits 30 s for its turn.
	staggerDelay = 30*time.Second + settleDelay
	// companyLifetime outlasts any run. Reposting the alerts instead would give a slower program
	// more work.
	companyLifetime = time.Hour
)

// companyPhases are the steps of a company's workload. Each includes the work that it causes later.
var companyPhases = []struct {
	title string
	run   func(*companyRun)
}{
	{"start", func(r *companyRun) { r.pause(settleDelay) }},
	{"create the silences", (*companyRun).createSilences},
	{"notify all alerts", (*companyRun).fire},
	{"a steady minute", (*companyRun).steadyMinute},
	{"list all groups", (*companyRun).listGroups},
	{"reload", (*companyRun).reload},
	{"resolve all alerts", (*companyRun).resolve},
}

// companyCost is what a company's workload has cost a node.
type companyCost struct {
	// phaseCPU holds CPU seconds, by the title of the phase.
	phaseCPU map[string]float64
	totalCPU float64
	// steadyCores, anonymousMiB and residentMiB are means over the steady minute.
	steadyCores, anonymousMiB, residentMiB float64
	// sentGBPerDay, to other nodes, and writtenGBPerDay are extrapolated from the steady minute.
	sentGBPerDay, writtenGBPerDay float64
	// peakMiB and diskMiB are from the node that needed most.
	peakMiB, diskMiB float64
	// messages counts those of all nodes.
	messages float64
}

// companyResult compares the programs at one size. It has a cost for each run, and no baseline if
// that was not measured.
type companyResult struct {
	load.Company
	tocsin, baseline []companyCost
}

func (c companyResult) rows() []result {
	checked := func(what string, value func(companyCost) float64) result {
		return result{row{title: c.Title() + ": " + what}, sampleOf(c.tocsin, value), sampleOf(c.baseline, value)}
	}
	detail := func(what string, value func(companyCost) float64) result {
		r := checked(what, value)
		r.noLimit = true
		return r
	}
	rows := []result{
		checked("total, CPU-s", func(c companyCost) float64 { return c.totalCPU }),
		checked("memory without file pages, MiB", func(c companyCost) float64 { return c.anonymousMiB }),
		checked("resident memory, MiB", func(c companyCost) float64 { return c.residentMiB }),
		detail("peak resident memory, MiB", func(c companyCost) float64 { return c.peakMiB }),
		detail("sent to other nodes, GB a day", func(c companyCost) float64 { return c.sentGBPerDay }),
		detail("messages from all nodes", func(c companyCost) float64 { return c.messages }),
	}
	for _, p := range companyPhases {
		rows = append(rows, detail(p.title+", CPU-s", func(c companyCost) float64 { return c.phaseCPU[p.title] }))
	}
	return rows
}

// sampleOf returns one value of each run.
func sampleOf(runs []companyCost, value func(companyCost) float64) sample {
	s := make(sample, len(runs))
	for i, cost := range runs {
		s[i] = value(cost)
	}
	return s
}

// companyRun is one program's run of a company's workload.
type companyRun struct {
	*testbed
	company load.Company
	slack   *load.Slack
	firedAt time.Time
	rounds  int
	cost    companyCost
	// postedBytes is the size of the alerts that each node has been sent.
	postedBytes int
	// uncountedCPU is the CPU seconds that belong to no phase.
	uncountedCPU float64
}

// measureCompany runs the company's workload in a new cluster.
func measureCompany(ctx context.Context, s setup, company load.Company, log io.Writer) (companyCost, error) {
	r := &companyRun{company: company, slack: load.NewSlack()}
	defer r.slack.Close()
	name := fmt.Sprintf("%s, %s", company.Title(), s.program.Name)
	err := s.runWith(ctx, r.files("4h"), func(tb *testbed) {
		r.testbed = tb
		r.measure(name, log)
	})
	if err != nil {
		return companyCost{}, fmt.Errorf("measure %s: %w", name, err)
	}
	return r.cost, nil
}

func (r *companyRun) files(repeatInterval string) server.Files {
	return server.Files{
		server.ConfigFile: r.company.Config(r.slack.URL, repeatInterval),
		load.TemplateFile: r.company.Templates(),
	}
}

func (r *companyRun) measure(name string, log io.Writer) {
	r.cost.phaseCPU = make(map[string]float64)
	for _, phase := range companyPhases {
		began := time.Now()
		phase.run(r)
		cpu := r.totalCPU() - r.uncountedCPU - r.cost.totalCPU
		if r.ctx.Err() != nil {
			fmt.Fprintf(log, "%s, %s: %v\n", name, phase.title, context.Cause(r.ctx))
			return
		}
		r.cost.phaseCPU[phase.title] = cpu
		r.cost.totalCPU += cpu
		r.cost.messages = float64(r.slack.Received().Messages)
		fmt.Fprintf(log, "%s, %s, in %.0f s: %.2f CPU-s, %.0f MiB, %.0f messages so far\n",
			name, phase.title, time.Since(began).Seconds(), cpu, r.resident()/mib, r.cost.messages)
	}
	for _, node := range r.cluster.Nodes {
		u, err := node.Usage(r.ctx)
		r.check(err)
		r.cost.peakMiB = max(r.cost.peakMiB, float64(u.PeakResident)/mib)
		r.cost.diskMiB = max(r.cost.diskMiB, float64(u.DiskTotal)/mib)
	}
}

// createSilences waits until every node has all silences, or the nodes would notify different
// alerts. Alertmanager can take two minutes, until its next full exchange. That wait is not counted,
// because its cost is mostly idling and our scrapes.
func (r *companyRun) createSilences() {
	r.postSilences()
	r.pause(settleDelay)
	r.uncountedCPU = r.cpu(func() { r.await(2*time.Second, r.checkSilences) })
}

// postSilences posts an ordinary installation's few silences one per round of Alertmanager's gossip.
// Otherwise a node misses some, and the run has to wait for the full exchange.
func (r *companyRun) postSilences() {
	const gossipInterval = 200 * time.Millisecond
	url, bodies := r.node().URL+silencesPath, r.company.Silences(0, r.company.NumSilences())
	if r.company != load.Ordinary() {
		r.check(r.client.PostAll(r.ctx, url, bodies))
		return
	}
	for body := range bodies {
		r.check(r.client.Post(r.ctx, url, body))
		r.pause(gossipInterval)
	}
}

func (r *companyRun) checkSilences() error {
	want := r.company.NumSilences()
	if got := r.metric(`alertmanager_silences{state="active"}`); slices.Min(got) < float64(want) {
		return fmt.Errorf("the nodes have %v of %d silences", got, want)
	}
	return nil
}

// lifetime returns how far in the future a firing alert ends. The ordinary workload is short enough
// for Prometheus's own value. That matters, because Tocsin saves each repost with a distant end.
func (r *companyRun) lifetime() time.Duration {
	if r.company == load.Ordinary() {
		return load.Lifetime
	}
	return companyLifetime
}

func (r *companyRun) fire() {
	r.firedAt = time.Now()
	r.postAlerts(r.lifetime(), r.nextAlerts()...)
	r.awaitGroups(0)
}

// steadyMinute has one repost of each alert by each Prometheus server, one flush of each group, and
// some new silences. It spreads the posts evenly, and causes no notifications.
func (r *companyRun) steadyMinute() {
	const minSamples = 20
	began := time.Now()
	oldSent, oldWritten := r.sent(), r.written()
	cpu := r.cpu(func() {
		posts := r.nextAlerts()
		samples := max(minSamples, len(posts))
		silences := slices.Collect(r.company.Silences(r.company.NumSilences(), r.company.SilencesPerMinute()))
		next := began
		for i := range samples {
			if i < len(posts) {
				r.postAlerts(r.lifetime(), posts[i])
			}
			if i < len(silences) {
				r.check(r.client.Post(r.ctx, r.node().URL+silencesPath, silences[i]))
			}
			next = next.Add(time.Minute / time.Duration(samples))
			r.pause(time.Until(next))
			r.cost.anonymousMiB += r.anonymous() / mib / float64(samples)
			r.cost.residentMiB += r.resident() / mib / float64(samples)
		}
	})
	took := time.Since(began)
	days := took.Hours() / 24
	r.cost.steadyCores = cpu / took.Seconds()
	r.cost.sentGBPerDay = (r.sent() - oldSent) / gb / days
	r.cost.writtenGBPerDay = (r.written() - oldWritten) / gb / days
}

// sent returns a counter of the bytes that the mean node sends to the others. It is the loopback
// traffic without the posted alerts, so it is too high by their headers and by any notifications.
func (r *companyRun) sent() float64 {
	total, err := server.LoopbackBytes()
	r.check(err)
	return float64(total)/clusterSize - float64(r.postedBytes)
}

func (r *companyRun) listGroups() { r.list(alertsPath+"/groups", r.company.NumAlerts()) }

// reload changes the configuration. It fails if a node doesn't apply the change, or if Tocsin loses
// its leader.
func (r *companyRun) reload() {
	versionMetric := "tocsin_config_rev"
	if r.isBaseline {
		versionMetric = "alertmanager_config_hash"
	}
	oldVersion := r.metric(versionMetric)[0]
	oldTerm := r.leaderTerm()
	for _, node := range r.cluster.Nodes {
		r.check(node.Write(r.files("5h")))
	}
	for _, node := range r.cluster.Nodes {
		r.check(r.client.Post(r.ctx, node.URL+"/-/reload", nil))
	}
	r.pause(staggerDelay) // Alertmanager flushes all groups after a reload
	if slices.Contains(r.metric(versionMetric), oldVersion) {
		r.fail(fmt.Errorf("after the reload, %s is still %v on a node", versionMetric, oldVersion))
	}
	if term := r.leaderTerm(); term != oldTerm {
		r.fail(fmt.Errorf("the leader was lost during the reload: its term went from %v to %v", oldTerm, term))
	}
}

func (r *companyRun) resolve() {
	r.check(r.checkGroups(0))
	r.postAlerts(0, r.nextAlerts()...)
	r.awaitGroups(r.company.NumGroups())
}

// nextAlerts returns the posts of all alerts, each time with other annotations.
func (r *companyRun) nextAlerts() []load.Alerts {
	r.rounds++
	return r.company.Alerts(r.firedAt, r.rounds)
}

func (r *companyRun) postAlerts(lifetime time.Duration, posts ...load.Alerts) {
	for _, alerts := range posts {
		r.postedBytes += alerts.Size()
		r.post(alerts, lifetime)
	}
}

// awaitGroups waits until checkGroups succeeds, and then for duplicates.
func (r *companyRun) awaitGroups(resolved int) {
	r.await(100*time.Millisecond, func() error { return r.checkGroups(resolved) })
	r.pause(staggerDelay)
}

// checkGroups checks that all groups have been notified as firing, and the given number as resolved.
func (r *companyRun) checkGroups(resolved int) error {
	firing := r.company.NumGroups()
	if got := r.slack.Received(); got.Firing != firing || got.Resolved != resolved {
		return fmt.Errorf("%d groups were notified as firing and %d as resolved, want %d and %d", got.Firing, got.Resolved, firing, resolved)
	}
	return nil
}
