package install

import (
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/exporter-toolkit/web"
	"github.com/spf13/pflag"

	"tocsin/cmd/internal/app"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// Level is the severity of a finding.
type Level int

// Levels, in increasing severity.
const (
	// Same means that Tocsin behaves like Alertmanager.
	Same Level = iota
	// Changes means that Tocsin behaves differently, but no action is needed.
	Changes
	// Todo means that the operator must act before migrating.
	Todo
	// Blocker means that Tocsin would fail to start or to notify.
	Blocker
)

// String returns the level's name.
func (l Level) String() string {
	return [...]string{"same", "changes", "to do", "blocker"}[l]
}

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Finding is one result of Check.
type Finding struct {
	Level Level `json:"level"`
	// Topic is a short category, such as flags, config or cluster.
	Topic string `json:"topic"`
	Text  string `json:"text"`
	// Fix is the suggested action, if any.
	Fix string `json:"fix,omitempty"`
}

type findings []Finding

func (r *findings) add(l Level, topic, fix, format string, args ...any) {
	*r = append(*r, Finding{Level: l, Topic: topic, Text: fmt.Sprintf(format, args...), Fix: fix})
}

// Check reports how replacing the Alertmanager with Tocsin would differ, most severe first.
func CheckMigration(f *Alertmanager) []Finding {
	var r findings
	for _, m := range f.Missing {
		r.add(Todo, "reading", "", "%s", m)
	}
	if f.Version != "" {
		r.add(Same, "version", "", "found Alertmanager %s; Tocsin implements the API v2, flags, configuration and templates of 0.35", f.Version)
	}
	r.checkFlags(f)
	r.checkConfig(f)
	r.checkState(f)
	slices.SortStableFunc(r, func(a, b Finding) int { return int(b.Level) - int(a.Level) })
	return r
}

// checkState reports on the silences and the cluster size of a running Alertmanager.
func (r *findings) checkState(f *Alertmanager) {
	if f.Version == "" {
		return
	}
	if f.Silences > 0 {
		r.add(Same, "silences", "", "active or pending silences: %d; the first start imports them with their IDs from the data directory, along with the notification log, so no one is notified twice", f.Silences)
	}
	switch {
	case f.Members == 2:
		r.add(Todo, "cluster", "add a third node: a two-node cluster has no quorum while one node is down",
			"it is one of two instances: with two nodes, the configuration cannot be changed while one is down, and silences last an hour at most; notifications still go out")
	case f.Members > 2 && f.Members%2 == 0:
		r.add(Changes, "cluster", "", "it is one of %d instances: an even number of nodes tolerates no more failures than one node fewer", f.Members)
	case f.Members > 1:
		r.add(Same, "cluster", "see `tocsin help migrating` to replace them one at a time", "it is one of %d instances", f.Members)
	}
}

// MaxLevel returns the highest level among all, or Same if there are no findings.
func MaxLevel(all []Finding) Level {
	worst := Same
	for _, f := range all {
		worst = max(worst, f.Level)
	}
	return worst
}

// checkConfig loads the configuration as a node would.
func (r *findings) checkConfig(f *Alertmanager) {
	if len(f.Config) == 0 {
		return
	}
	if f.Masked {
		r.add(Todo, "config", "pass the file with --config", "only the configuration shown by the API was checked, without secrets, templates or referenced files")
	}
	r.checkHash(f)
	v := &model.ConfigVersion{YAML: f.Config}
	problems := config.Check(config.MainFile, f.Config)
	if f.ConfigFile != "" {
		bundled, err := config.Bundle(f.ConfigFile)
		if err != nil {
			r.add(Blocker, "config", "", "%v", err)
			return
		}
		v = bundled
		problems = config.CheckVersion(f.ConfigFile, v, config.Options{BaseDir: filepath.Dir(f.ConfigFile), Elsewhere: true})
	}
	bad := false
	for _, p := range problems {
		if f.Masked && strings.Contains(p.Message, "<secret>") {
			continue // the API masks secrets
		}
		bad = true
		r.add(Blocker, "config", "correct it", "%s", p)
	}
	if bad {
		return
	}
	r.add(Same, "config", "", "the configuration is valid")
	r.checkTemplates(f, v)
	r.checkDuplicateRoutes(v, f.Masked)
	if f.ConfigFile != "" {
		r.checkFiles(f, v)
	}
}

// checkHash checks that the running Alertmanager has loaded the given file.
func (r *findings) checkHash(f *Alertmanager) {
	if f.ConfigFile == "" || f.Hash == 0 {
		return
	}
	sum := md5.Sum(f.Config)
	var b [8]byte
	copy(b[:], sum[:6])
	if float64(binary.LittleEndian.Uint64(b[:])) != f.Hash {
		r.add(Todo, "config", "find out which file it uses, or reload it first", "%s is not the configuration that Alertmanager is running (their hashes differ)", f.ConfigFile)
	}
}

func (r *findings) checkTemplates(f *Alertmanager, v *model.ConfigVersion) {
	if f.ConfigFile == "" {
		return
	}
	globs, empty := config.TemplateGlobs(f.ConfigFile, v)
	for _, g := range empty {
		r.add(Todo, "templates", "correct the path, or make sure that it exists where Tocsin runs", "the pattern %q matches no file", g)
	}
	if globs > 0 {
		r.add(Changes, "templates", "after changing a template, reload or run `tocsin config apply`",
			"template files (%d) are part of the configuration version and are replicated to all nodes", len(v.Templates))
	}
}

// checkDuplicateRoutes reports routes that share one notification log entry in Alertmanager.
func (r *findings) checkDuplicateRoutes(v *model.ConfigVersion, masked bool) {
	tree, err := config.Routes(v)
	if err != nil {
		if !masked {
			r.add(Blocker, "config", "", "%v", err)
		}
		return
	}
	for _, route := range tree.Routes() {
		if route.LedgerKey(alert.Labels{}) != route.GroupKey(alert.Labels{}) {
			r.add(Changes, "routes", "", "the route %s to %s is defined more than once: Alertmanager deduplicates their notifications, but Tocsin notifies for each", route.Key, route.Receiver)
		}
	}
}

// checkFiles reports the referenced files, which each node reads from its own disk.
func (r *findings) checkFiles(f *Alertmanager, v *model.ConfigVersion) {
	loaded, err := config.Load(v, config.Options{BaseDir: filepath.Dir(f.ConfigFile), Elsewhere: true})
	if err != nil {
		r.add(Blocker, "config", "", "%v", err)
		return
	}
	for _, file := range loaded.Files {
		fix := fmt.Sprintf("make sure that %s is identical on every node and readable by the user that Tocsin runs as", file.Path)
		switch {
		case file.Err != nil:
			r.add(Todo, "files", fix, "the configuration references a file that cannot be read on this machine: %v", file.Err)
		case !filepath.IsAbs(file.Path):
			r.add(Todo, "files", "start Tocsin in the same directory, or use an absolute path", "%s is relative to the working directory", file.Path)
		default:
			r.add(Changes, "files", fix, "%s is not replicated: each node reads its own copy", file.Path)
		}
	}
	r.checkReceivers(loaded)
}

// checkReceivers reports the differences that receivers will notice.
func (r *findings) checkReceivers(c *config.Config) {
	types := make(map[string]int)
	for _, receiver := range c.Receivers {
		for _, i := range receiver.Integrations {
			types[i.Name()]++
		}
	}
	if n := types["webhook"]; n > 0 {
		r.add(Changes, "receivers", "", "webhooks (%d) also get an Idempotency-Key header and a deliveryId field", n)
	}
	if n := types["email"]; n > 0 {
		r.add(Changes, "receivers", "", "email integrations (%d) reuse the Message-Id when a message is sent again", n)
	}
	total := 0
	for _, n := range types {
		total += n
	}
	r.add(Same, "receivers", "", "integrations (%d) of receivers (%d) send the same requests as Alertmanager, and incidents keep their keys", total, len(c.Receivers))
}

// checkFlags parses the command line as a node would.
func (r *findings) checkFlags(f *Alertmanager) {
	if f.ArgsFrom == "" {
		return
	}
	set := pflag.NewFlagSet("server", pflag.ContinueOnError)
	set.SetOutput(io.Discard)
	server := app.RegisterFlags(set)
	if err := set.Parse(withDoubleDashes(f.Args)); err != nil {
		r.add(Blocker, "flags", "remove or correct it", "tocsin server does not accept this command line (from %s): %v", f.ArgsFrom, err)
		return
	}
	given := 0
	set.Visit(func(*pflag.Flag) { given++ })
	r.add(Same, "flags", "", "its flags (%d, from %s) have the same meaning, except as noted", given, f.ArgsFrom)
	if f.Debian {
		r.checkDebianDefaults(&server.Settings, set)
	}
	for _, w := range server.Warnings() {
		r.add(Changes, "flags", "", "%s", w)
	}
	if err := server.Settings.Validate(); err != nil {
		for _, line := range strings.Split(err.Error(), "\n") {
			r.add(Blocker, "flags", "correct it", "%s", strings.TrimPrefix(line, app.ErrSettings.Error()+": "))
		}
	}
	r.checkWeb(&server.Settings)
	r.checkPorts(&server.Settings)
	r.checkCluster(&server.Settings, set)
	r.checkDataDir(&server.Settings)
}

// checkDebianDefaults reports the paths that Debian's build uses without a flag, and sets them in
// s.
func (r *findings) checkDebianDefaults(s *app.Settings, set *pflag.FlagSet) {
	var add []string
	if !set.Changed("config.file") {
		s.ConfigFile = "/etc/prometheus/alertmanager.yml"
		add = append(add, "--config.file="+s.ConfigFile)
	}
	if !set.Changed("storage.path") {
		s.DataDir = "/var/lib/prometheus/alertmanager"
		add = append(add, "--storage.path="+s.DataDir)
	}
	if len(add) > 0 {
		r.add(Todo, "flags", "run tocsin server with "+strings.Join(add, " "), "Debian's Alertmanager has built-in default paths; Tocsin needs them as flags")
	}
}

// withDoubleDashes rewrites -flag as --flag. Alertmanager accepts both.
func withDoubleDashes(args []string) []string {
	out := make([]string, len(args))
	for i, a := range args {
		if out[i] = a; len(a) > 2 && a[0] == '-' && a[1] != '-' {
			out[i] = "-" + a
		}
	}
	return out
}

func (r *findings) checkWeb(s *app.Settings) {
	r.add(Changes, "web", "pass --web.enable-pprof if you use it", "/debug/pprof/ is off, and request bodies are limited to %d MiB", s.Web.MaxBodyBytes>>20)
	if s.Web.CORSOrigin == "" {
		r.add(Changes, "web", `pass --web.cors.origin='https://karma\.example\.com' (a regular expression) if a browser-based dashboard calls the API, such as Karma without "proxy: true"`,
			"cross-origin requests to the API are rejected; Alertmanager before 0.34.2 allowed them")
	}
	file := s.Web.ConfigFile
	if file == "" {
		return
	}
	err := web.Validate(file)
	switch {
	case errors.Is(err, os.ErrNotExist):
		r.add(Todo, "web", "make sure that it is readable by the user that Tocsin runs as", "--web.config.file=%s is not on this machine, so it was not checked", file)
	case err != nil:
		r.add(Blocker, "web", "correct it", "--web.config.file: %v", err)
	default:
		r.add(Same, "web", "", "--web.config.file (TLS, users) works unchanged; roles decide what its users may do, see `tocsin token --help`")
	}
}

func (r *findings) checkPorts(s *app.Settings) {
	if !s.Clustered() {
		r.add(Same, "ports", "", "clustering is off (--cluster.listen-address is empty), so only the API port is used")
		return
	}
	r.add(Same, "ports", "", "the nodes use the same port as Alertmanager's (%s, TCP and UDP), and no other", s.Cluster.ListenAddress)
}

func (r *findings) checkCluster(s *app.Settings, set *pflag.FlagSet) {
	if !s.Clustered() {
		return
	}
	if n := len(s.Cluster.Peers); n > 0 {
		r.add(Same, "cluster", "", "nodes that list each other in --cluster.peer (this one has %d) form a cluster automatically if they have the same configuration", n)
	}
	if set.Changed("cluster.tls-config") {
		r.add(Todo, "cluster", "test it on one node first; without the flag, nodes issue their own certificates", "--cluster.tls-config applies to the cluster port, but gossip does not use TLS")
	}
	if set.Changed("cluster.peer-timeout") {
		r.add(Changes, "cluster", "", "--cluster.peer-timeout=%s applies only without a quorum; otherwise the next node takes over within seconds", s.Cluster.PeerTimeout)
	}
	if len(s.Cluster.Peers) > 0 {
		r.add(Changes, "cluster", "", "group_interval and repeat_interval apply to the cluster as a whole, and one node sends each notification")
	}
}

func (r *findings) checkDataDir(s *app.Settings) {
	for _, name := range []string{"silences", "nflog"} {
		info, err := os.Stat(filepath.Join(s.DataDir, name))
		if err == nil && info.Mode().IsRegular() {
			r.add(Same, "data", "", "%s will be imported and left unchanged", filepath.Join(s.DataDir, name))
		}
	}
	if !filepath.IsAbs(s.DataDir) {
		r.add(Changes, "data", "", "--storage.path=%s is relative: start Tocsin in the same directory", s.DataDir)
	}
}
