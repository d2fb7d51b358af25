package app

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/cluster/partner"
	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/doctor"
)

// ownURL returns a function that reports whether a URL leads to this node, as far as that shows
// without the network. Every voter checks a new configuration, so all of them are covered.
func ownURL(external *url.URL, listeners []net.Listener) func(*url.URL) bool {
	return func(u *url.URL) bool {
		if u.Host == external.Host && strings.Trim(u.Path, "/") == strings.Trim(external.Path, "/") {
			return true
		}
		return slices.ContainsFunc(listeners, func(l net.Listener) bool { return listensAt(l, u) })
	}
}

func listensAt(l net.Listener, u *url.URL) bool {
	host, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil || port != cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]) {
		return false
	}
	names := []string{host}
	if net.ParseIP(host).IsUnspecified() {
		machine, _ := os.Hostname() // without a name its addresses are left
		names = append(doctor.OwnAddresses(), machine)
	}
	if slices.Contains(names, "127.0.0.1") {
		names = append(names, "localhost")
	}
	return slices.Contains(names, u.Hostname())
}

// askTargetsTime bounds the posts of doctor to other clusters.
const askTargetsTime = 4 * time.Second

// forwards asks all addresses that alerts are forwarded to.
func (e examiner) forwards(ctx context.Context) []doctor.Forward {
	running := e.rollout.Running()
	if running == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTargetsTime)
	defer cancel()
	out := make([][]doctor.Forward, len(running.Receivers))
	var probes sync.WaitGroup
	for at, name := range slices.Sorted(maps.Keys(running.Receivers)) {
		probes.Go(func() {
			for _, i := range running.Receivers[name].Integrations {
				for _, p := range i.Probe(ctx, e.cluster.Now) {
					out[at] = append(out[at], doctor.Forward{
						Receiver: name, Address: p.Host, Status: p.Status, Error: doctor.DescribeNetError(p.Err),
						Ahead: p.Ahead.Seconds(), Valid: i.ForwardTTL().Seconds(),
					})
				}
			}
		})
	}
	probes.Wait()
	return slices.Concat(out...)
}

// partnership connects the link to the partner cluster with the rest of the node.
type partnership struct{ *Node }

// open starts the link. It is idle until a configuration names a partner.
func (p partnership) open() error {
	p.partner = partner.New(partner.Options{
		Self: p.cluster.ID(), Raft: p.cluster.Raft, Quorum: p.cluster.Peers.Quorum, Now: p.cluster.Now,
		View: p.machine.View, Shared: dispatcher.IsShared, Logger: p.opts.Logger,
	})
	p.background("link to the partner", closeFile, p.partner.Run)
	promauto.With(p.opts.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "tocsin_partner_last_contact_seconds", Help: "How long ago this node last reached the partner cluster; 0 without a partner.",
	}, func() float64 {
		if heard, _ := p.partner.Heard(); !heard.IsZero() {
			return time.Since(heard).Seconds()
		}
		return 0
	})
	return nil
}

// partnerOf is the link's part of a configuration; nil if that has no partner.
func partnerOf(c *config.Config) *partner.Config {
	p := c.Extensions.Partner
	if p == nil {
		return nil
	}
	out := &partner.Config{Name: p.Name, Client: c.PartnerClient, Terms: partner.Terms{Routes: c.RoutesHash()}}
	for _, to := range p.To {
		out.URLs = append(out.URLs, to+admin.Path+admin.PartnerPath)
	}
	for _, m := range p.Home.List {
		out.Terms.Home = append(out.Terms.Home, m.String())
	}
	return out
}

// report is the link's, for the API.
func (p partnership) report(sums []byte) (any, error) { return p.partner.Report(sums) }

// status is nil without a partner.
func (p partnership) status() *model.PartnerStatus {
	s, _ := p.partner.Status()
	if s != nil {
		_, away := p.dispatch.SharedGroups()
		s.Groups, s.TakenOver = len(away), p.dispatch.HasTakenOver()
	}
	return s
}

// facts compares the two configurations; nil without a partner.
func (p partnership) facts() *doctor.Partner {
	s, theirs := p.partner.Status()
	running := p.rollout.Running()
	if s == nil || running == nil {
		return nil
	}
	f := &doctor.Partner{PartnerStatus: *s, Mutual: len(theirs.Home) > 0, SameRoutes: theirs.Routes == running.RoutesHash()}
	matchers, err := match.Parse(theirs.Home)
	if err != nil {
		f.Error = "its home cannot be read: " + err.Error()
		return f
	}
	there := match.NewSet(matchers)
	home, away := p.dispatch.SharedGroups()
	if i := slices.IndexFunc(home, there.Match); i >= 0 {
		f.HomeInBoth = home[i].String()
	}
	if rest := slices.DeleteFunc(away, there.Match); len(rest) > 0 {
		f.HomeInNeither = rest[0].String()
	}
	return f
}
