package sim_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/test/testkit"
)

// multiSite is a run with several clusters, one Prometheus and one receiver. A single goroutine
// drives it.
type multiSite struct {
	t          *testing.T
	seed       uint64
	rng        *rand.Rand
	startTime  time.Time
	net        *clustertest.Network
	sink       *testkit.Sink
	sites      []*site
	rules      []*alertRule
	lastPostAt time.Time
	dying      sync.WaitGroup
	// everySecond, if set, is called once per simulated second.
	everySecond func()
}

// site is a cluster.
type site struct {
	sim       *multiSite
	name, dir string
	machines  []*machine
	// noAlerts is set if Prometheus does not post to the site.
	noAlerts bool
	// apiBlocked is set if the site's API drops requests from other clusters.
	apiBlocked atomic.Bool
	// skew is how far the site's clocks are ahead.
	skew time.Duration
}

// machine is one machine of a site, across restarts.
type machine struct {
	site *site
	host host
	node *app.Node // nil while it is down
	web  *http.Server
}

// alertRule is an alerting rule in Prometheus, with the state of its one alert.
type alertRule struct {
	name, region   string
	fires          bool
	began, changed time.Time
}

const sinkIP = "10.9.0.1"

// hookConfig routes all notifications to the sink.
var hookConfig = fmt.Sprintf(`route: {receiver: team, group_by: [region], group_wait: %s, group_interval: %s, repeat_interval: 12h}
receivers:
  - {name: team, webhook_configs: &hook [{url: "http://%s:80/"}]}
  - {name: leads, webhook_configs: *hook}
  - {name: snitch, webhook_configs: *hook}
`, groupWait, groupInterval, sinkIP)

// forEachSeed calls play for each seed. The default is only two seeds, because these runs are long.
func forEachSeed(t *testing.T, play func(*multiSite)) {
	first, runs := *simFirst, uint64(seedCount(2))
	if *simSeed != 0 {
		first, runs = *simSeed, 1
	}
	for seed := first; seed < first+runs; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runMultiSite(t, seed, play) })
	}
}

func runMultiSite(t *testing.T, seed uint64, play func(*multiSite)) {
	runInParallel(t)
	if *simChild {
		shiftHeap(*simShift)
		cryptotest.SetGlobalRandom(t, seed)
		seedRuntime(seed | 1)
		defer seedRuntime(0)
	} else if exact {
		runScenarioInChild(t, seed)
		return
	}
	synctest.Test(t, func(t *testing.T) {
		sim := &multiSite{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), startTime: time.Now(), net: clustertest.New(seed)}
		l, err := sim.net.Host(sinkIP).Listen(80)
		sim.must(err)
		sim.net.MarkReceiver(sinkIP)
		sim.sink = testkit.NewSinkOn("team", l)
		defer sim.close()
		play(sim)
	})
}

func (sim *multiSite) close() {
	for _, s := range sim.sites {
		s.killAll()
	}
	sim.dying.Wait()
	sim.sink.Close()
	clustertest.Drain()
	for _, s := range sim.sites {
		sim.must(os.RemoveAll(s.dir))
	}
}

func (sim *multiSite) must(err error) {
	sim.t.Helper()
	if err != nil {
		sim.t.Fatal(err)
	}
}

func (sim *multiSite) logf(format string, args ...any) {
	sim.t.Helper()
	sim.t.Logf("%8.3f  %s", time.Since(sim.startTime).Seconds(), fmt.Sprintf(format, args...))
}

func (sim *multiSite) violate(format string, args ...any) {
	sim.t.Helper()
	sim.logf("VIOLATION "+format, args...)
	for _, a := range sim.sink.Accepted() {
		sim.t.Logf("%8.3f  %s sent %v", a.At.Sub(sim.startTime).Seconds(), a.Message.ExternalURL, a.Message)
	}
	sim.t.FailNow()
}

// advance lets time pass while Prometheus reposts its alerts.
func (sim *multiSite) advance(d time.Duration) {
	for ; d > 0; d -= time.Second {
		time.Sleep(min(d, time.Second))
		if time.Since(sim.lastPostAt) >= repostInterval {
			sim.post()
		}
		if sim.everySecond != nil {
			sim.everySecond()
		}
	}
}

// randomDuration returns a random duration below d.
func (sim *multiSite) randomDuration(d time.Duration) time.Duration {
	return time.Duration(sim.rng.Int64N(int64(d)))
}

func oneOf[T any](sim *multiSite, choices []T) T { return choices[sim.rng.IntN(len(choices))] }

// toggle toggles an alert between firing and resolved.
func (sim *multiSite) toggle(r *alertRule) {
	time.Sleep(time.Millisecond) // give each change a distinct time
	r.fires, r.changed = !r.fires, time.Now()
	if r.fires {
		r.began = r.changed
	}
	sim.logf("%s fires: %v", r.name, r.fires)
	sim.post()
}

func (sim *multiSite) post() {
	sim.lastPostAt = time.Now()
	for _, s := range sim.sites {
		alerts := []testkit.APIAlert{}
		for _, r := range sim.rules {
			ends := r.changed
			if r.fires {
				ends = time.Now().Add(4 * time.Minute)
			}
			if !s.noAlerts && !r.began.IsZero() {
				alerts = append(alerts, testkit.APIAlert{
					Labels: map[string]string{"alertname": r.name, "region": r.region}, StartsAt: new(r.began.Add(s.skew)), EndsAt: new(ends.Add(s.skew)),
				})
			}
		}
		for _, m := range s.running() {
			m.call("POST", "/api/v2/alerts", alerts, nil)
		}
	}
}

func (sim *multiSite) newSite(name string, size int) *site {
	dir, err := os.MkdirTemp(tmpfsDir(), "site")
	sim.must(err)
	s := &site{sim: sim, name: name, dir: dir}
	sim.sites = append(sim.sites, s)
	for i := range size {
		ip := fmt.Sprintf("10.%d.0.%d", len(sim.sites), i+1)
		s.machines = append(s.machines, &machine{site: s, host: host{network: sim.net, ip: ip, root: filepath.Join(dir, ip)}})
	}
	return s
}

func (s *site) writeFile(file, text string) {
	s.sim.must(os.WriteFile(filepath.Join(s.dir, file), []byte(text), 0o600))
}

func (s *site) ips() (all []string) {
	for _, m := range s.machines {
		all = append(all, m.host.ip)
	}
	return all
}

// urls returns the site's API URLs as a YAML list.
func (s *site) urls() string {
	return `["http://` + strings.Join(s.ips(), `:9093", "http://`) + `:9093"]`
}

func (s *site) running() []*machine {
	return slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m.node == nil })
}

// startAll starts the nodes that are down, and waits until all have a quorum and the configuration.
func (s *site) startAll() {
	for _, m := range s.machines {
		if m.node == nil {
			m.start()
		}
	}
	unready := func(m *machine) bool {
		q := m.node.Cluster().Peers.Quorum()
		return !q.Held || q.Voters < len(s.machines) || m.node.Machine().View().Config() == nil
	}
	for began := time.Now(); slices.ContainsFunc(s.machines, unready); s.sim.advance(time.Second) {
		if time.Since(began) > time.Minute {
			s.sim.violate("%s has no quorum after a minute", s.name)
		}
	}
}

func (s *site) killAll() {
	for _, m := range s.running() {
		m.kill()
	}
}

// dropPacketsTo drops all packets from the site to the given addresses.
func (s *site) dropPacketsTo(ips ...string) {
	for _, from := range s.ips() {
		for _, to := range ips {
			s.sim.net.Cut(from, to)
		}
	}
}

// silence silences the alerts with the given name for a day, and returns the silence's ID.
func (m *machine) silence(name string) string {
	var created struct{ SilenceID string }
	m.call("POST", "/api/v2/silences", testkit.NewSilence("alertname", name, 24*time.Hour), &created)
	return created.SilenceID
}

func (m *machine) start() {
	s := app.DefaultSettings()
	s.ConfigFile, s.Web.ExternalURL, s.Cluster.PeerName = filepath.Join(m.site.dir, "alertmanager.yml"), "http://"+m.site.name, m.host.ip
	for _, ip := range m.site.ips() {
		if len(m.site.machines) > 1 {
			s.Cluster.Peers = append(s.Cluster.Peers, fmt.Sprint(ip, ":", clusterPort))
		}
	}
	o := app.Options{Settings: s, Now: func() time.Time { return m.host.now().Add(m.site.skew) }}
	if *simLog {
		o.Logger = slog.New(slog.NewTextHandler(m.site.sim.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", m.host.ip)
	}
	node, err := m.host.open(o)
	m.site.sim.must(err)
	l, err := m.site.sim.net.Host(m.host.ip).Listen(9093)
	m.site.sim.must(err)
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.site.apiBlocked.Load() {
			panic(http.ErrAbortHandler)
		}
		node.Handler().ServeHTTP(w, r)
	})}
	m.node, m.web = node, web
	m.site.sim.dying.Go(func() { _ = web.Serve(l) }) // returns when the machine is killed
}

func (m *machine) kill() {
	synctest.Wait()
	m.host.crash(m.node, &m.site.sim.dying)
	if m.web != nil {
		_ = m.web.Close()
	}
	m.node = nil
}

// stop shuts the node down gracefully.
func (m *machine) stop() {
	m.site.sim.must(m.node.Close(context.Background()))
	m.site.sim.net.Kill(m.host.ip)
	_ = m.web.Close()
	m.node = nil
}

// call sends a request from localhost, which must succeed. out may be nil.
func (m *machine) call(method, path string, in, out any) {
	m.site.sim.t.Helper()
	body, err := json.Marshal(in)
	m.site.sim.must(err)
	w := callAPI(m.node, method, path, string(body))
	if w.Code/100 != 2 {
		m.site.sim.violate("%s %s at %s: %d %s", method, path, m.host.ip, w.Code, w.Body)
	}
	if out != nil {
		m.site.sim.must(json.Unmarshal(w.Body.Bytes(), out))
	}
}

// gateTime is the heartbeat timeout and the escalation delay in these runs.
const gateTime = 30 * time.Second

// newHomeSite configures a three-node cluster whose receivers all notify the sink.
func newHomeSite(sim *multiSite, tocsinYAML string) *site {
	s := sim.newSite("home", 3)
	s.writeFile("alertmanager.yml", fmt.Sprintf(`route: {receiver: team, group_by: [alertname, heartbeat], group_wait: %s, group_interval: %s, repeat_interval: 12h}
receivers: [{name: team, webhook_configs: &sink [{url: "http://%s:80/"}]}, {name: other, webhook_configs: *sink}]
`, groupWait, groupInterval, sinkIP))
	s.writeFile("tocsin.yml", tocsinYAML)
	return s
}

// injectFault injects a random fault into the cluster, and reports whether all running nodes still
// have a quorum.
func (s *site) injectFault() (quorum bool) {
	i := s.sim.rng.IntN(len(s.machines))
	m, others := s.machines[i], []*machine{s.machines[(i+1)%3], s.machines[(i+2)%3]}
	switch s.sim.rng.IntN(6) {
	case 0:
		s.sim.logf("kill %s", m.host.ip)
		m.kill()
		return true
	case 1:
		s.sim.logf("the clock of %s is off by an hour", m.host.ip)
		m.host.clockOffset.Store(int64(oneOf(s.sim, []time.Duration{-time.Hour, time.Hour})))
		return true
	case 2:
		s.sim.logf("kill all but %s", m.host.ip)
		others[0].kill()
		others[1].kill()
	case 3:
		s.sim.logf("kill all")
		s.killAll()
	case 4:
		s.sim.logf("isolate every node")
		s.dropPacketsTo(s.ips()...)
	case 5:
		s.sim.logf("%s is cut off", m.host.ip)
		s.sim.net.Split([]string{m.host.ip}, []string{others[0].host.ip, others[1].host.ip})
	}
	return false
}

func (s *site) heal() {
	s.sim.logf("heal")
	s.sim.net.Heal()
	for _, m := range s.machines {
		m.host.clockOffset.Store(0)
	}
	s.startAll()
	s.sim.advance(2 * groupInterval)
}

// received returns a receiver's notifications with the given alertname and status.
func (sim *multiSite) received(receiver, name, status string) (all []testkit.Arrival) {
	for _, a := range sim.sink.Accepted() {
		if m := a.Message; m.Receiver == receiver && m.Status == status && m.GroupLabels["alertname"] == name {
			all = append(all, a)
		}
	}
	return all
}

// awaitNotification advances time until a receiver has a matching notification.
func (sim *multiSite) awaitNotification(rule string, limit time.Duration, receiver, name, status string) {
	for began := time.Now(); len(sim.received(receiver, name, status)) == 0; sim.advance(time.Second) {
		if time.Since(began) > limit {
			sim.violate("%s: %s was not notified within %v that %s is %s", rule, receiver, limit, name, status)
		}
	}
}
