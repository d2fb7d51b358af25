package app

import (
	"io"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/featurecontrol"
	"github.com/prometheus/common/model"
	"github.com/prometheus/common/promslog"
	"github.com/spf13/pflag"
)

// Flags are the command line of `tocsin server`: Alertmanager's flags with
// Alertmanager's meaning and defaults, and the few that are ours.
type Flags struct {
	Settings Settings
	Log      Log
	set      *pflag.FlagSet
	unused   unused
}

// unused are flags that are read so that old command lines work, and of which
// nothing but a warning comes.
type unused struct {
	insecurePublic bool
}

// RegisterFlags adds all flags to fs, with their defaults.
func RegisterFlags(fs *pflag.FlagSet) *Flags {
	s := &Flags{Settings: DefaultSettings(), set: fs}
	fs.SortFlags = false
	s.registerData(set{fs})
	s.registerWeb(set{fs})
	s.registerCluster(set{fs})
	s.registerRaft(set{fs})
	s.Log.register(fs)
	return s
}

func (s *Flags) registerData(fs set) {
	c := &s.Settings
	fs.text(&c.ConfigFile, "config.file", "Configuration file. It seeds an empty cluster; later, a reload proposes it to the cluster.")
	fs.text(&c.DataDir, "storage.path", "Base path for data storage.")
	fs.duration(&c.Retention, "data.retention", "How long to keep expired silences, and the entries and history of the notification log.")
	fs.duration(&c.MaintenanceInterval, "data.maintenance-interval", "Accepted and not used: what is past its retention is removed every minute.")
	fs.number(&c.Silences.Max, "silences.max-silences", "Maximum number of silences, including expired ones. If negative or zero, no limit is set.")
	fs.number(&c.Silences.MaxSizeBytes, "silences.max-silence-size-bytes", "Maximum silence size in bytes. If negative or zero, no limit is set.")
	fs.toggle(&c.Silences.Log, "log.silences", "Log every change of a silence.")
	fs.duration(&c.Alerts.GCInterval, "alerts.gc-interval", "Interval between removals of resolved alerts from memory.")
	fs.number(&c.Alerts.PerNameLimit, "alerts.per-alertname-limit", "Maximum number of alerts per alertname. If negative or zero, no limit is set.")
	fs.duration(&c.Dispatch.MaintenanceInterval, "dispatch.maintenance-interval", "Accepted and not used: an empty group is removed at once.")
	fs.duration(&c.Dispatch.StartDelay, "dispatch.start-delay", "Minimum time after the start of the process before alerts are dispatched. Set it to Prometheus' --rules.alert.resend-delay.")
	fs.text(&c.Features, "enable-feature", "Comma-separated features to enable. Valid options: "+features())
	fs.toggle(&c.MemLimit, "auto-gomemlimit", "Set GOMEMLIMIT from the memory limit of the container or the machine.")
	fs.Float64Var(&c.MemLimitRatio, "auto-gomemlimit.ratio", c.MemLimitRatio, "Share of the memory available to the process that Go may use, with --auto-gomemlimit. Greater than 0, at most 1.")
	fs.duration(&c.MemLimitRefresh, "auto-gomemlimit.refresh-interval", "Interval at which --auto-gomemlimit detects the limit again. If zero, only at startup.")
}

func (s *Flags) registerWeb(fs set) {
	w := &s.Settings.Web
	fs.texts(&w.ListenAddresses, "web.listen-address", "Address of the API and the status page (may be repeated; vsock://:port too).")
	fs.toggle(&w.SystemdSocket, "web.systemd-socket", "Use systemd's socket activation instead of port listeners (Linux only).")
	fs.text(&w.ConfigFile, "web.config.file", "Configuration file that can enable TLS or authentication. See https://github.com/prometheus/exporter-toolkit/blob/master/docs/web-configuration.md")
	fs.text(&w.AdminSocket, "web.admin-socket", "Unix socket on which this machine's administrator may do all. A relative path is below --storage.path; empty: none.")
	fs.text(&w.ExternalURL, "web.external-url", "URL under which the node is reachable from outside, for links in notifications. Its path prefixes all endpoints. If empty, it is derived from host name and port.")
	fs.text(&w.RoutePrefix, "web.route-prefix", "Prefix of the internal routes. Defaults to the path of --web.external-url.")
	fs.text(&w.AdvertiseAddress, "web.advertise-address", "Host and port at which browsers reach this very node. A page goes on there when its own node dies. If empty, the node's IP address.")
	fs.text(&w.CookieDomain, "web.cookie-domain", "Domain of the nodes' names, so that one sign-in counts for all of them. Every host in it gets the cookie. If empty, each host needs its own sign-in.")
	fs.text(&w.CORSOrigin, "web.cors.origin", "Regex of the CORS origins that may call the API, anchored at both ends. If empty, no CORS headers are sent.")
	fs.number(&w.GetConcurrency, "web.get-concurrency", "Maximum number of GET requests at a time. If negative or zero, GOMAXPROCS or 8, whichever is larger.")
	fs.duration(&w.Timeout, "web.timeout", "Timeout of HTTP requests. If negative or zero, none.")
	fs.toggle(&w.EnablePprof, "web.enable-pprof", "Serve Go's profiles under /debug/pprof/. Off by default, other than in Alertmanager.")
	fs.Int64Var(&w.MaxBodyBytes, "web.max-body-bytes", w.MaxBodyBytes, "Maximum size of a request's body in bytes.")
	for _, name := range connectFlags {
		fs.String(name, "", "")
		fs.Lookup(name).Hidden = true
	}
}

// connectFlags configure Alertmanager's experimental Connect API, which Tocsin
// does not serve. They are accepted so that existing command lines work.
var connectFlags = []string{
	"api.connect.unary-concurrency", "api.connect.stream-concurrency", "api.connect.unary-timeout",
	"api.connect.stream-idle-timeout", "api.connect.stream-lifetime", "api.connect.read-max-bytes",
	"api.connect.send-max-bytes", "api.connect.max-request-body-bytes",
}

func (s *Flags) registerCluster(fs set) {
	c := &s.Settings.Cluster
	fs.text(&c.ListenAddress, "cluster.listen-address", "Address for everything between nodes, TCP. Gossip uses UDP as well, and works without. Set it to the empty string to run alone.")
	fs.text(&c.AdvertiseAddress, "cluster.advertise-address", "IP:port by which the other nodes reach this one.")
	fs.text(&c.PeerName, "cluster.peer-name", "Name of the node. A new node replaces the dead one of its name. Defaults to the host's, with the port between nodes if that is not 9094.")
	fs.texts(&c.Peers, "cluster.peer", "Initial peers, host:port of their cluster addresses (may be repeated).")
	fs.duration(&c.PeerTimeout, "cluster.peer-timeout", "Without a quorum: time to wait for each node before this one in rank, before sending.")
	fs.duration(&c.Gossip.PeersResolveTimeout, "cluster.peers-resolve-timeout", "Time to resolve peers' names.")
	fs.duration(&c.Gossip.GossipInterval, "cluster.gossip-interval", "Interval between gossip messages.")
	fs.duration(&c.Gossip.PushPullInterval, "cluster.pushpull-interval", "Interval between full exchanges of gossip state.")
	fs.duration(&c.Gossip.TCPTimeout, "cluster.tcp-timeout", "Timeout of gossip's stream connections.")
	fs.duration(&c.Gossip.ProbeTimeout, "cluster.probe-timeout", "Time to wait for a probed node's answer before it counts as unhealthy.")
	fs.duration(&c.Gossip.ProbeInterval, "cluster.probe-interval", "Interval between probes of other nodes.")
	fs.duration(&c.SettleTimeout, "cluster.settle-timeout", "Accepted and not used: a node waits until it is a member and holds the current state.")
	fs.duration(&c.Gossip.ReconnectInterval, "cluster.reconnect-interval", "Interval between attempts to reach lost peers again.")
	fs.duration(&c.Gossip.ReconnectTimeout, "cluster.reconnect-timeout", "How long lost peers are tried.")
	fs.text(&c.TLSConfigFile, "cluster.tls-config", "File with tls_server_config and tls_client_config, as Alertmanager has it: your own certificates for the port between nodes, instead of the cluster's.")
	fs.toggle(&s.unused.insecurePublic, "cluster.allow-insecure-public-advertise-address-discovery", "Accepted and not used: give a public address with --cluster.advertise-address.")
	fs.text(&c.Label, "cluster.label", "Label on every gossip packet and stream, to keep clusters apart.")
	fs.text(&c.JoinTokenFile, "cluster.join-token-file", "File with a join token. It lets this node into a closed cluster, or makes the one that it founds closed. See 'tocsin raft token'.")
}

func (s *Flags) registerRaft(fs set) {
	r := &s.Settings.Raft
	fs.text(&r.ListenAddress, "raft.listen-address", "Another address, TCP, for everything between nodes except gossip. The members use it; who joins still comes to --cluster.listen-address. By default there is none.")
	fs.text(&r.AdvertiseAddress, "raft.advertise-address", "host:port by which the other nodes reach --raft.listen-address. Defaults to the host of --cluster.advertise-address and the port of --raft.listen-address.")
	fs.number(&r.BootstrapExpect, "raft.bootstrap-expect", "Number of nodes that found the cluster, once, if not all that --cluster.peer names are to be there. 1: this node founds it alone.")
}

// Warnings says of every given flag that has no meaning here what to do
// instead. Call it after parsing.
func (s *Flags) Warnings() []string {
	var out []string
	for _, w := range s.meaningless() {
		if s.set.Changed(w.flag) {
			out = append(out, "--"+w.flag+" "+w.instead)
		}
	}
	return out
}

type warning struct{ flag, instead string }

func (s *Flags) meaningless() []warning {
	all := []warning{
		{"data.maintenance-interval", "has no effect: what is past its retention is removed every minute, so the flag can be removed"},
		{"dispatch.maintenance-interval", "has no effect: an empty group is removed at once, so the flag can be removed"},
		{"cluster.settle-timeout", "has no effect: a node waits until it is a member of the cluster and holds its state, so the flag can be removed"},
		{"cluster.allow-insecure-public-advertise-address-discovery", "has no effect: name the public address with --cluster.advertise-address"},
	}
	for _, name := range connectFlags {
		all = append(all, warning{name, "has no effect: Tocsin does not serve the Connect API, so the flag can be removed"})
	}
	return all
}

// Log is what --log.level and --log.format say.
type Log struct {
	level  *promslog.Level
	format *promslog.Format
}

func (l *Log) register(fs *pflag.FlagSet) {
	l.level, l.format = promslog.NewLevel(), promslog.NewFormat()
	_ = l.format.Set("logfmt") // a known format
	fs.Var(word{l.level}, "log.level", "Only log messages with the given severity or above. One of: "+strings.Join(promslog.LevelFlagOptions, ", "))
	fs.Var(word{l.format}, "log.format", "Output format of log messages. One of: "+strings.Join(promslog.FormatFlagOptions, ", "))
}

// Logger writes to w what the flags ask for. Call it after parsing.
func (l *Log) Logger(w io.Writer) *slog.Logger {
	return promslog.New(&promslog.Config{Level: l.level, Format: l.format, Writer: w})
}

// word makes a flag of a promslog value.
type word struct {
	value interface {
		String() string
		Set(string) error
	}
}

func (w word) String() string        { return w.value.String() }
func (w word) Set(text string) error { return w.value.Set(text) }
func (w word) Type() string          { return "string" }

func features() string { return strings.Join(featurecontrol.AllowedFlags, ", ") }

// set registers flags whose defaults are what the variables hold already.
type set struct{ *pflag.FlagSet }

func (s set) text(p *string, name, help string)    { s.StringVar(p, name, *p, help) }
func (s set) texts(p *[]string, name, help string) { s.StringArrayVar(p, name, *p, help) }
func (s set) number(p *int, name, help string)     { s.IntVar(p, name, *p, help) }
func (s set) duration(p *time.Duration, name, help string) {
	s.Var((*duration)(p), name, help)
}

// toggle registers a switch and its --no- form, which Alertmanager's users
// know. The --no- form is not listed in the help.
func (s set) toggle(p *bool, name, help string) {
	s.BoolVar(p, name, *p, help)
	s.Var(&negation{p}, "no-"+name, "")
	no := s.Lookup("no-" + name)
	no.NoOptDefVal, no.Hidden = "true", true
}

// negation is the value of a --no- form.
type negation struct{ of *bool }

func (n *negation) String() string   { return "" }
func (n *negation) Type() string     { return "bool" }
func (n *negation) IsBoolFlag() bool { return true }

func (n *negation) Set(text string) error {
	no, err := strconv.ParseBool(text)
	if err != nil {
		return err
	}
	*n.of = !no
	return nil
}

// duration reads Go's durations, as Alertmanager's flags do ("1h30m", "0"), and
// Prometheus' as well ("5d").
type duration time.Duration

func (d *duration) String() string { return time.Duration(*d).String() }
func (d *duration) Type() string   { return "duration" }

func (d *duration) Set(text string) error {
	v, err := time.ParseDuration(text)
	if err != nil {
		p, perr := model.ParseDuration(text)
		if perr != nil {
			return err
		}
		v = time.Duration(p)
	}
	*d = duration(v)
	return nil
}
