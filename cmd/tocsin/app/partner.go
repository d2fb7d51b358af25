package app

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/cluster/partner"
	"tocsin/cmd/tocsin/doctor"
	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
)

// partnership connects the link to the partner cluster with the rest of the node.
type partnership struct{ *Node }

// open starts the link. It is idle until a configuration names a partner.
func (p partnership) open() error {
	p.partner = partner.New(partner.Options{Cluster: p.cluster, View: p.machine.View, Shared: dispatcher.Shared, Logger: p.opts.Logger})
	p.background("link to the partner", closeFile, p.partner.Run)
	promauto.With(p.opts.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "tocsin_partner_last_contact_seconds", Help: "How long ago this node last heard the partner cluster; 0 without a partner.",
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
	out := &partner.Config{Name: p.Name, Client: c.PartnerClient, Terms: partner.Terms{Routes: c.RoutesSum()}}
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
		s.Groups, s.TakenOver = len(away), p.dispatch.TakenOver()
	}
	return s
}

// facts compares the two configurations; nil without a partner.
func (p partnership) facts() *doctor.Partner {
	s, theirs := p.partner.Status()
	running := p.configs.running.Load()
	if s == nil || running == nil {
		return nil
	}
	f := &doctor.Partner{PartnerStatus: *s, Mutual: len(theirs.Home) > 0, SameRoutes: theirs.Routes == running.RoutesSum()}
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
