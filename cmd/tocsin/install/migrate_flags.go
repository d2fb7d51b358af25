package install

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/prometheus/exporter-toolkit/web"
	"github.com/spf13/pflag"

	"tocsin/cmd/tocsin/app"
)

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
		r.say(Todo, "flags", "give tocsin server "+strings.Join(add, " "), "Debian's Alertmanager knows by itself where its files are; Tocsin has to be told")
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

// ErrQuote says that a command line ends inside of quotes.
var ErrQuote = errors.New("the flags end inside of quotes")

// SplitFlags divides a command line as a shell does: at blanks, but for those in
// quotes or behind a backslash. A backslash at the end of a line joins it with
// the next, as in unit files.
func SplitFlags(line string) ([]string, error) {
	var out []string
	var word strings.Builder
	begun, quote := false, rune(0)
	escaped := false
	for _, c := range line {
		switch {
		case escaped:
			escaped = false
			if c != '\n' {
				word.WriteRune(c)
				begun = true
			}
		case c == '\\' && quote != '\'':
			escaped = true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, begun = c, true
		case quote == 0 && (c == ' ' || c == '\t' || c == '\n' || c == '\r'):
			if begun {
				out = append(out, word.String())
			}
			word.Reset()
			begun = false
		default:
			word.WriteRune(c)
			begun = true
		}
	}
	if begun {
		out = append(out, word.String())
	}
	if quote != 0 {
		return out, ErrQuote
	}
	return out, nil
}

// dropProgram drops what stands before the first flag: the program, an ExecStart=.
func dropProgram(args []string) []string {
	for i, a := range args {
		if strings.HasPrefix(a, "-") {
			return args[i:]
		}
	}
	return nil
}
