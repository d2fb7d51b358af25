package sim_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/test/testkit"
)

// multiSite is a run with several clusters, one Prometheus and one receiver. A single goroutine
// drives it.
type multiSite struct {
	t      *testing.T
	seed   uint64
	rng    *rand.Rand
	zero   time.Time
	net    *clustertest.Network
	sink   *testkit.Sink
	sites  []*site
	rules  []*rule
	posted time.Time
	dying  sync.WaitGroup
	// everySecond, if set, is called once per simulated second.
	everySecond func()
}

// site is a cluster.
type site struct {
	*multiSite
	name, dir string
	machines  []*machine
	// noAlerts is set if Prometheus does not post to the site.
	noAlerts bool
	// apiBlocked is set if the site's API drops requests from other clusters.
	apiBlocked atomic.Bool
	// skew is how far its clocks are ahead.
	skew time.Duration
}

type machine struct {
	*site
	host
	node *app.Node // nil while it is down
	web  *http.Server
}

// rule is the state of an alert in Prometheus.
type rule struct {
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

// eachSeed runs a tenth of -sim.runs seeds, because these runs are long.
func eachSeed(t *testing.T, play func(*multiSite)) {
	first, runs := *simFirst, uint64(max(1, *simRuns/10))
	if *simSeed != 0 {
		first, runs = *simSeed, 1
	}
	for seed := first; seed < first+runs; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runMultiSite(t, seed, play) })
	}
}

func runMultiSite(t *testing.T, seed uint64, play func(*multiSite)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := &multiSite{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), zero: time.Now(), net: clustertest.New(seed)}
		l, err := g.net.Host(sinkIP).Listen(80)
		g.must(err)
		g.net.ResetOnClose(sinkIP)
		g.sink = testkit.NewSinkOn("team", l)
		defer g.close()
		play(g)
	})
}

func (g *multiSite) close() {
	for _, s := range g.sites {
		s.killAll()
	}
	g.dying.Wait()
	g.sink.Close()
	clustertest.Drain()
	for _, s := range g.sites {
		g.must(os.RemoveAll(s.dir))
	}
}

func (g *multiSite) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *multiSite) logf(format string, args ...any) {
	g.t.Helper()
	g.t.Logf("%8.3f  %s", time.Since(g.zero).Seconds(), fmt.Sprintf(format, args...))
}

func (g *multiSite) violate(format string, args ...any) {
	g.t.Helper()
	g.logf("VIOLATION "+format, args...)
	for _, a := range g.sink.Accepted() {
		g.t.Logf("%8.3f  %s sent %v", a.At.Sub(g.zero).Seconds(), a.Message.ExternalURL, a.Message)
	}
	g.t.FailNow()
}

// advance lets time pass while Prometheus resends its alerts.
func (g *multiSite) advance(d time.Duration) {
	for ; d > 0; d -= time.Second {
		time.Sleep(min(d, time.Second))
		if time.Since(g.posted) >= resendInterval {
			g.post()
		}
		if g.everySecond != nil {
			g.everySecond()
		}
	}
}

// upTo returns a random duration below d.
func (g *multiSite) upTo(d time.Duration) time.Duration { return time.Duration(g.rng.Int64N(int64(d))) }

func oneOf[T any](g *multiSite, of []T) T { return of[g.rng.IntN(len(of))] }

// flip toggles an alert between firing and resolved.
func (g *multiSite) flip(r *rule) {
	time.Sleep(time.Millisecond) // give each change a distinct time
	if r.fires, r.changed = !r.fires, time.Now(); r.fires {
		r.began = r.changed
	}
	g.logf("%s fires: %v", r.name, r.fires)
	g.post()
}

func (g *multiSite) post() {
	g.posted = time.Now()
	for _, s := range g.sites {
		alerts := []testkit.APIAlert{}
		for _, r := range g.rules {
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

func (g *multiSite) newSite(name string, size int) *site {
	dir, err := os.MkdirTemp(tmpfsDir(), "site")
	g.must(err)
	s := &site{multiSite: g, name: name, dir: dir}
	g.sites = append(g.sites, s)
	for i := range size {
		ip := fmt.Sprintf("10.%d.0.%d", len(g.sites), i+1)
		s.machines = append(s.machines, &machine{site: s, host: host{network: g.net, ip: ip, root: filepath.Join(dir, ip)}})
	}
	return s
}

func (s *site) write(file, text string) {
	s.must(os.WriteFile(filepath.Join(s.dir, file), []byte(text), 0o600))
}

func (s *site) ips() (all []string) {
	for _, m := range s.machines {
		all = append(all, m.ip)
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
	for began := time.Now(); slices.ContainsFunc(s.machines, unready); s.advance(time.Second) {
		if time.Since(began) > time.Minute {
			s.violate("%s has no quorum after a minute", s.name)
		}
	}
}

func (s *site) killAll() {
	for _, m := range s.running() {
		m.kill()
	}
}

// cutTo drops all packets from the site to the given addresses.
func (s *site) cutTo(ips ...string) {
	for _, from := range s.ips() {
		for _, to := range ips {
			s.net.Cut(from, to)
		}
	}
}

// silence silences an alertname for a day, and returns the ID.
func (m *machine) silence(name string) string {
	var made struct{ SilenceID string }
	m.call("POST", "/api/v2/silences", testkit.NewSilence("alertname", name, 24*time.Hour), &made)
	return made.SilenceID
}

func (m *machine) start() {
	s := app.DefaultSettings()
	s.ConfigFile, s.Web.ExternalURL, s.Cluster.PeerName = filepath.Join(m.dir, "alertmanager.yml"), "http://"+m.name, m.ip
	for _, ip := range m.ips() {
		if len(m.machines) > 1 {
			s.Cluster.Peers = append(s.Cluster.Peers, fmt.Sprint(ip, ":", clusterPort))
		}
	}
	o := app.Options{Settings: s, Now: func() time.Time { return m.now().Add(m.skew) }}
	if *simLog {
		o.Logger = slog.New(slog.NewTextHandler(m.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", m.ip)
	}
	node, err := m.open(o)
	m.must(err)
	l, err := m.net.Host(m.ip).Listen(9093)
	m.must(err)
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.apiBlocked.Load() {
			panic(http.ErrAbortHandler)
		}
		node.Handler().ServeHTTP(w, r)
	})}
	m.node, m.web = node, web
	m.dying.Go(func() { _ = web.Serve(l) }) // until it is killed
}

func (m *machine) kill() {
	synctest.Wait()
	m.crash(m.node, &m.dying)
	_ = m.web.Close()
	m.node = nil
}

// call sends a request from localhost, which must succeed. out may be nil.
func (m *machine) call(method, path string, in, out any) {
	m.t.Helper()
	body, err := json.Marshal(in)
	m.must(err)
	r := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(string(body)))
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	if m.node.Handler().ServeHTTP(w, r); w.Code/100 != 2 {
		m.violate("%s %s at %s: %d %s", method, path, m.ip, w.Code, w.Body)
	}
	if out != nil {
		m.must(json.Unmarshal(w.Body.Bytes(), out))
	}
}

// gateTime is the heartbeat timeout and the escalation delay in these runs.
const gateTime = 30 * time.Second

// newHomeSite configures a three-node cluster whose receivers all notify the sink.
func newHomeSite(g *multiSite, tocsin string) *site {
	s := g.newSite("home", 3)
	s.write("alertmanager.yml", fmt.Sprintf(`route: {receiver: team, group_by: [alertname, heartbeat], group_wait: %s, group_interval: %s, repeat_interval: 12h}
receivers: [{name: team, webhook_configs: &sink [{url: "http://%s:80/"}]}, {name: other, webhook_configs: *sink}]
`, groupWait, groupInterval, sinkIP))
	s.write("tocsin.yml", tocsin)
	return s
}

// injectFault injects a random fault into the cluster, and reports whether all running nodes still
// have a quorum.
func (s *site) injectFault() (quorum bool) {
	i := s.rng.IntN(len(s.machines))
	m, others := s.machines[i], []*machine{s.machines[(i+1)%3], s.machines[(i+2)%3]}
	switch s.rng.IntN(6) {
	case 0:
		s.logf("kill %s", m.ip)
		m.kill()
		return true
	case 1:
		s.logf("the clock of %s is an hour wrong", m.ip)
		m.clockOffset.Store(int64(oneOf(s.multiSite, []time.Duration{-time.Hour, time.Hour})))
		return true
	case 2:
		s.logf("kill all but %s", m.ip)
		others[0].kill()
		others[1].kill()
	case 3:
		s.logf("kill all")
		s.killAll()
	case 4:
		s.logf("isolate every node")
		s.cutTo(s.ips()...)
	case 5:
		s.logf("%s is cut off", m.ip)
		s.net.Split([]string{m.ip}, []string{others[0].ip, others[1].ip})
	}
	return false
}

func (s *site) heal() {
	s.logf("heal")
	s.net.Heal()
	for _, m := range s.machines {
		m.clockOffset.Store(0)
	}
	s.startAll()
	s.advance(2 * groupInterval)
}

// received returns a receiver's notifications with the given alertname and status.
func (g *multiSite) received(receiver, name, status string) (all []testkit.Arrival) {
	for _, a := range g.sink.Accepted() {
		if m := a.Message; m.Receiver == receiver && m.Status == status && m.GroupLabels["alertname"] == name {
			all = append(all, a)
		}
	}
	return all
}

// awaitNotification advances time until a receiver has a matching notification.
func (g *multiSite) awaitNotification(rule string, limit time.Duration, receiver, name, status string) {
	for began := time.Now(); len(g.received(receiver, name, status)) == 0; g.advance(time.Second) {
		if time.Since(began) > limit {
			g.violate("%s: %s was not notified within %v that %s is %s", rule, receiver, limit, name, status)
		}
	}
}
