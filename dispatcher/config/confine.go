package config

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/pkg/labels"
	commoncfg "github.com/prometheus/common/config"
	prommodel "github.com/prometheus/common/model"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/route"
)

// Who writes a team's file chooses where its receivers send. So they must have nothing to send
// that is not in the file: it is parsed alone, without the global settings of the main file, and
// may not name a node's files, its environment or its cloud identity.

// maxTeamBytes bounds a team's file.
const maxTeamBytes = 128 << 10

// teamSections are the top-level keys of a team's file. It is only read.
var teamSections = []string{"route", "receivers", "inhibit_rules", "time_intervals", "mute_time_intervals"}

// CheckTeam is Check for a team's file, without the team's matchers and the cluster's templates.
func CheckTeam(name string, text []byte) Problems {
	c := newTeamCheck(name, text)
	if c.walker != nil {
		c.texts(nil, false)
	}
	return c.result()
}

// newTeamCheck is newCheck for a team's file.
func newTeamCheck(name string, text []byte) *check {
	c := &check{name: name}
	if len(text) > maxTeamBytes {
		c.early = Problems{tooLarge(name, len(text), maxTeamBytes)}
		return c
	}
	if c.read(text, notForTeams); c.upstream == nil {
		return c
	}
	// Two parsers have read the text. What would run decides.
	w := c.walker
	w.ignored(text)
	w.boundTemplates(c.upstream)
	if len(namedFiles(c.upstream)) > 0 {
		w.complain(w.doc.root, "a team's file cannot name files of the nodes; write the values here")
	}
	for _, r := range c.upstream.Receivers {
		for _, sns := range r.SNSConfigs {
			// The client of SNS may be one of its own, which notLocal does not reach.
			if sns.Sigv4.AccessKey == "" || sns.Sigv4.Profile != "" || sns.APIUrl != "" {
				w.complain(receiverNode(w.doc.root, r.Name), "a team cannot use the nodes' AWS identity; give sns_configs sigv4.access_key and secret_key, and neither profile nor api_url")
			}
		}
	}
	if len(w.problems) > 0 {
		c.upstream = nil
	}
	return c
}

// notForTeams says why a team's file cannot have what is at p, below parent; "" if it can.
func notForTeams(parent, p place) string {
	switch {
	case parent.typ == configType && !slices.Contains(teamSections, p.key):
		return "only the main file can have " + p.key + "; write what a receiver needs into the receiver"
	case namesFile(p.key), strings.HasSuffix(p.key, "_ref"):
		return p.key + ": a team's file cannot name files of the nodes; write the value here"
	case p.key == "proxy_from_environment":
		return "a team's file cannot use the nodes' environment; write proxy_url"
	case p.key == "group_interval" || p.key == "repeat_interval":
		if d := time.Duration(valueOf[prommodel.Duration](p.node)); d > 0 && d < time.Second {
			return p.key + ": write 1s or more"
		}
	}
	return ""
}

// staysWithin complains of matchers that ask for alerts which are not the team's. They would do
// no harm, because the team's matchers are added, but neither what was meant.
func (w *walker) staysWithin(t *Team, c *amconfig.Config) {
	within := func(at *yaml.Node, list amcommon.Matchers, equal map[string]string) {
		all := slices.Clone(labels.Matchers(list))
		for name, value := range equal {
			all = append(all, &labels.Matcher{Name: name, Value: value})
		}
		if route.Disjoint(all, t.Matchers.List) {
			w.complain(at, "this asks for alerts that are not of the team %s, which has %s; remove it", t.Name, t.Matchers)
		}
	}
	var visit func(r *amconfig.Route, at *yaml.Node)
	visit = func(r *amconfig.Route, at *yaml.Node) {
		within(at, r.Matchers, r.Match)
		for i, child := range r.Routes {
			visit(child, entry(at, "routes", i))
		}
	}
	visit(c.Route, lookup(w.doc.root, "route"))
	for i, r := range c.InhibitRules {
		at := entry(w.doc.root, "inhibit_rules", i)
		within(at, r.SourceMatchers, r.SourceMatch)
		within(at, r.TargetMatchers, r.TargetMatch)
	}
}

var errLocal = errors.New("a team's receiver cannot connect to the node's own machine; `tocsin help teams` says how to allow it")

// notLocal keeps HTTP clients from loopback, where the node's API takes everybody for an admin,
// and from link-local addresses, where clouds hand out credentials. It looks at the address that
// is dialed, so names, redirects and proxies do not get around it.
func notLocal() commoncfg.HTTPClientOption {
	d := net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if ip := to.Addr().WithZone("").Unmap(); err != nil || !ip.IsGlobalUnicast() {
			return errLocal
		}
		return nil
	}}
	return commoncfg.WithDialContextFunc(d.DialContext)
}
