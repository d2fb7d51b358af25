package app

import (
	"tocsin/cluster/partner"
	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/transport"
	"tocsin/httpapi/admin"
)

// startPartner starts the link to the partner cluster. It is idle until a configuration names a
// partner.
func (n *Node) startPartner() error {
	n.partner = partner.New(partner.Options{
		Self: n.cluster.ID(), Raft: n.cluster.Raft, Quorum: n.cluster.Peers.Quorum, Now: n.cluster.Now,
		View: n.machine.View, Shared: dispatcher.IsSharedWithPartner, Logger: n.opts.Logger,
	})
	n.startTask("partner link", closeTimeout, n.partner.Run)
	n.partner.RegisterMetrics(n.opts.Registerer)
	return nil
}

// partnerConfig returns the part of c that configures the link to the partner cluster, or nil if c
// names no partner.
func partnerConfig(c *config.Config) *partner.Config {
	p := c.Extensions.Partner
	if p == nil {
		return nil
	}
	out := &partner.Config{Name: p.Name, Client: c.PartnerClient, Terms: partner.Terms{Routes: c.RoutesHash()}}
	out.Mask = func(err error) string { return transport.MaskClientError(err, p.HTTPConfig) }
	for _, to := range p.To {
		out.URLs = append(out.URLs, to+admin.Path+admin.PartnerPath)
	}
	for _, m := range p.Home.List {
		out.Terms.Home = append(out.Terms.Home, m.String())
	}
	return out
}
