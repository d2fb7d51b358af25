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

// Level says what a finding asks of the operator.
type Level int

// The levels, the most pressing last.
const (
	// Same: as it was.
	Same Level = iota
	// Changes: it will be different; nothing has to be done.
	Changes
	// Todo: something has to be done or looked at before.
	Todo
	// Stop: Tocsin would not start, or not reach somebody.
	Stop
)

// String is a word for tables.
func (l Level) String() string {
	return [...]string{"same", "changes", "to do", "in the way"}[l]
}

// MarshalText writes the word.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Finding is one thing to know.
type Finding struct {
	Level Level `json:"level"`
	// About is a word: flags, config, cluster, silences, ports …
	About string `json:"about"`
	Text  string `json:"text"`
	// Do is the next step; empty if there is none.
	Do string `json:"do,omitempty"`
}

// findings collects findings.
type findings []Finding

func (r *findings) say(l Level, about, do, format string, args ...any) {
	*r = append(*r, Finding{Level: l, About: about, Text: fmt.Sprintf(format, args...), Do: do})
}

// CheckMigration says what there is to know, the most pressing first.
func CheckMigration(f *Alertmanager) []Finding {
	var r findings
	for _, m := range f.Missing {
		r.say(Todo, "reading", "", "%s", m)
	}
	if f.Version != "" {
		r.say(Same, "version", "", "it is Alertmanager %s; its API v2, flags, configuration and templates are those of 0.35 here", f.Version)
	}
	r.flags(f)
	r.config(f)
	r.state(f)
	slices.SortStableFunc(r, func(a, b Finding) int { return int(b.Level) - int(a.Level) })
	return r
}

// state is about what the Alertmanager keeps.
func (r *findings) state(f *Alertmanager) {
	if f.Version == "" {
		return
	}
	if f.Silences > 0 {
		r.say(Same, "silences", "", "%d silences are active or pending; with their IDs they are taken over from the data folder at the first start, and so is the notification log, so that no one is notified twice", f.Silences)
	}
	switch {
	case f.Members == 2:
		r.say(Todo, "cluster", "add a third node: two of two are a majority, one is not",
			"it is one of two instances: with two nodes, the configuration cannot be changed while one is down, and silences last an hour at most; notifications still go out")
	case f.Members > 2 && f.Members%2 == 0:
		r.say(Changes, "cluster", "", "it is one of %d instances: an even number bears no more failures than one fewer", f.Members)
	case f.Members > 1:
		r.say(Same, "cluster", "`tocsin help migrating` goes through it node by node", "it is one of %d instances", f.Members)
	}
}

// Worst is the highest level of findings.
func Worst(all []Finding) Level {
	worst := Same
	for _, f := range all {
		worst = max(worst, f.Level)
	}
	return worst
}

// config judges the configuration by loading it as a node does.
func (r *findings) config(f *Alertmanager) {
	if len(f.Config) == 0 {
		return
	}
	if f.Masked {
		r.say(Todo, "config", "give the file with --config", "only what the API shows of the configuration was looked at: its secrets, template files and further files were not")
	}
	r.hash(f)
	v := &model.ConfigVersion{YAML: f.Config}
	problems := config.Check(config.MainFile, f.Config)
	if f.ConfigFile != "" {
		bundled, err := config.Bundle(f.ConfigFile)
		if err != nil {
			r.say(Stop, "config", "", "%v", err)
			return
		}
		v = bundled
		problems = config.CheckVersion(f.ConfigFile, v, config.Options{BaseDir: filepath.Dir(f.ConfigFile), Elsewhere: true})
	}
	bad := false
	for _, p := range problems {
		if f.Masked && strings.Contains(p.Message, "<secret>") {
			continue // the API shows no secrets
		}
		bad = true
		r.say(Stop, "config", "correct it", "%s", p)
	}
	if bad {
		return
	}
	r.say(Same, "config", "", "the configuration is valid here")
	r.templates(f, v)
	r.sameRoutes(v, f.Masked)
	if f.ConfigFile != "" {
		r.files(f, v)
	}
}

// hash compares the file with what runs.
func (r *findings) hash(f *Alertmanager) {
	if f.ConfigFile == "" || f.Hash == 0 {
		return
	}
	sum := md5.Sum(f.Config)
	var b [8]byte
	copy(b[:], sum[:6])
	if float64(binary.LittleEndian.Uint64(b[:])) != f.Hash {
		r.say(Todo, "config", "find out which file it runs, or reload it first", "%s is not what the Alertmanager runs now (their hashes differ)", f.ConfigFile)
	}
}

func (r *findings) templates(f *Alertmanager, v *model.ConfigVersion) {
	if f.ConfigFile == "" {
		return
	}
	globs, empty := config.TemplateGlobs(f.ConfigFile, v)
	for _, g := range empty {
		r.say(Todo, "templates", "correct the path, or see to it that it is there where tocsin runs", "the pattern %q finds no file", g)
	}
	if globs > 0 {
		r.say(Changes, "templates", "after a change of a template, reload or `tocsin config apply`",
			"%d template files belong to the configuration's version and go to all nodes with it", len(v.Templates))
	}
}

// sameRoutes is about routes which Alertmanager takes for one.
func (r *findings) sameRoutes(v *model.ConfigVersion, masked bool) {
	tree, err := config.Routes(v)
	if err != nil {
		if !masked {
			r.say(Stop, "config", "", "%v", err)
		}
		return
	}
	for _, route := range tree.Routes() {
		if route.LedgerKey(alert.Labels{}) != route.GroupKey(alert.Labels{}) {
			r.say(Changes, "routes", "", "the route %s to %s is there more than once: Alertmanager counts a notification by one of them for all, here each notifies", route.Key, route.Receiver)
		}
	}
}

// files is about what each node reads for itself.
func (r *findings) files(f *Alertmanager, v *model.ConfigVersion) {
	loaded, err := config.Load(v, config.Options{BaseDir: filepath.Dir(f.ConfigFile), Elsewhere: true})
	if err != nil {
		r.say(Stop, "config", "", "%v", err)
		return
	}
	for _, file := range loaded.Files {
		do := fmt.Sprintf("see to it that %s has the same content on every node, readable for the user that tocsin runs as", file.Path)
		switch {
		case file.Err != nil:
			r.say(Todo, "files", do, "the configuration names a file that cannot be read here: %v", file.Err)
		case !filepath.IsAbs(file.Path):
			r.say(Todo, "files", "start tocsin in the same folder, or write the whole path", "%s is relative to the folder that the program is started in", file.Path)
		default:
			r.say(Changes, "files", do, "%s is not part of the version: each node reads its own", file.Path)
		}
	}
	r.receivers(loaded)
}

// receivers lists the differences that receivers will notice.
func (r *findings) receivers(c *config.Config) {
	types := make(map[string]int)
	for _, receiver := range c.Receivers {
		for _, i := range receiver.Integrations {
			types[i.Name()]++
		}
	}
	if n := types["webhook"]; n > 0 {
		r.say(Changes, "receivers", "", "%d webhooks get the header Idempotency-Key and the field deliveryId in addition", n)
	}
	if n := types["email"]; n > 0 {
		r.say(Changes, "receivers", "", "%d mail receivers get a Message-Id that is the same when a mail is repeated", n)
	}
	total := 0
	for _, n := range types {
		total += n
	}
	r.say(Same, "receivers", "", "%d integrations of %d receivers send as Alertmanager does, and incidents keep their keys", total, len(c.Receivers))
}

// flags judges the command line by parsing it as a node does.
func (r *findings) flags(f *Alertmanager) {
	if f.ArgsFrom == "" {
		return
	}
	set := pflag.NewFlagSet("server", pflag.ContinueOnError)
	set.SetOutput(io.Discard)
	server := app.RegisterFlags(set)
	if err := set.Parse(long(f.Args)); err != nil {
		r.say(Stop, "flags", "remove or correct it", "tocsin server does not take this command line (from %s): %v", f.ArgsFrom, err)
		return
	}
	given := 0
	set.Visit(func(*pflag.Flag) { given++ })
	r.say(Same, "flags", "", "its %d flags (from %s) mean the same here, but for what is said of some", given, f.ArgsFrom)
	if f.Debian {
		r.debian(&server.Settings, set)
	}
	for _, w := range server.Warnings() {
		r.say(Changes, "flags", "", "%s", w)
	}
	if err := server.Settings.Validate(); err != nil {
		for _, one := range strings.Split(err.Error(), "\n") {
			r.say(Stop, "flags", "correct it", "%s", strings.TrimPrefix(one, app.ErrSettings.Error()+": "))
		}
	}
	r.web(&server.Settings)
	r.ports(&server.Settings)
	r.cluster(&server.Settings, set)
	r.folder(&server.Settings)
}

// debian is about the paths that Debian's Alertmanager has where no flag gives one.
func (r *findings) debian(s *app.Settings, set *pflag.FlagSet) {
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
		r.say(Todo, "flags", "give tocsin server "+strings.Join(add, " "), "Debian's Alertmanager knows by itself where its files are; Tocsin needs the flags")
	}
}

// long are flags with two dashes: Alertmanager takes one as well.
func long(args []string) []string {
	out := make([]string, len(args))
	for i, a := range args {
		if out[i] = a; len(a) > 2 && a[0] == '-' && a[1] != '-' {
			out[i] = "-" + a
		}
	}
	return out
}

func (r *findings) web(s *app.Settings) {
	r.say(Changes, "web", "give --web.enable-pprof if somebody uses it", "/debug/pprof/ is off, and a request's body is bounded to %d MiB", s.Web.MaxBodyBytes>>20)
	if s.Web.CORSOrigin == "" {
		r.say(Changes, "web", `give --web.cors.origin='https://karma\.example\.com' (a regular expression) if a dashboard in the browser does so, such as Karma without "proxy: true"`,
			"web pages of other origins cannot call the API; Alertmanager before 0.34.2 let all of them")
	}
	file := s.Web.ConfigFile
	if file == "" {
		return
	}
	err := web.Validate(file)
	switch {
	case errors.Is(err, os.ErrNotExist):
		r.say(Todo, "web", "see to it that it is readable for the user that tocsin runs as", "--web.config.file=%s is not on this machine, so it was not looked at", file)
	case err != nil:
		r.say(Stop, "web", "correct it", "--web.config.file: %v", err)
	default:
		r.say(Same, "web", "", "--web.config.file (TLS, users) is read as it is; who is let in by it may do what the roles say, see `tocsin token --help`")
	}
}

func (r *findings) ports(s *app.Settings) {
	if !s.Clustered() {
		r.say(Same, "ports", "", "clustering is off (--cluster.listen-address is empty), so there is no port beside those of the API")
		return
	}
	r.say(Same, "ports", "", "the nodes use the same port as Alertmanager's (%s, TCP and UDP), and no other", s.Cluster.ListenAddress)
}

func (r *findings) cluster(s *app.Settings, set *pflag.FlagSet) {
	if !s.Clustered() {
		return
	}
	if n := len(s.Cluster.Peers); n > 0 {
		r.say(Same, "cluster", "", "nodes that name each other with their --cluster.peer (this one has %d) make a cluster by themselves, if they have the same configuration", n)
	}
	if set.Changed("cluster.tls-config") {
		r.say(Todo, "cluster", "try it with one node first; without the flag the nodes make certificates of their own", "--cluster.tls-config is used for the port between the nodes; the gossip is not in TLS")
	}
	if set.Changed("cluster.peer-timeout") {
		r.say(Changes, "cluster", "", "--cluster.peer-timeout=%s counts only while there is no quorum; else the next node takes over within seconds", s.Cluster.PeerTimeout)
	}
	if len(s.Cluster.Peers) > 0 {
		r.say(Changes, "cluster", "", "group_interval and repeat_interval hold for the cluster as a whole, and one node sends each notification")
	}
}

func (r *findings) folder(s *app.Settings) {
	for _, name := range []string{"silences", "nflog"} {
		info, err := os.Stat(filepath.Join(s.DataDir, name))
		if err == nil && info.Mode().IsRegular() {
			r.say(Same, "data", "", "%s is there and will be taken over; it stays as it is", filepath.Join(s.DataDir, name))
		}
	}
	if !filepath.IsAbs(s.DataDir) {
		r.say(Changes, "data", "", "--storage.path=%s is relative: start tocsin in the same folder", s.DataDir)
	}
}
