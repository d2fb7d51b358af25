package health

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// forwardProbeTimeout limits the requests to forwarding targets.
const forwardProbeTimeout = 4 * time.Second

// probeForwards posts an empty list of alerts to every forwarding target.
func (c *Collector) probeForwards(ctx context.Context) []doctor.Forward {
	running := c.configs.Running()
	if running == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, forwardProbeTimeout)
	defer cancel()
	out := make([][]doctor.Forward, len(running.Receivers))
	var probes sync.WaitGroup
	for index, name := range slices.Sorted(maps.Keys(running.Receivers)) {
		probes.Go(func() {
			for _, i := range running.Receivers[name].Integrations {
				for _, p := range i.Probe(ctx, c.cluster.Now) {
					out[index] = append(out[index], doctor.Forward{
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

// partnerStatus returns the status of the partner cluster, or nil if there is none.
func (r *Reporter) partnerStatus() *model.PartnerStatus {
	s, _ := r.opts.Partner.Status()
	if s != nil {
		_, partnerGroups := r.opts.Dispatcher.SharedGroups()
		s.Groups, s.TakenOver = len(partnerGroups), r.opts.Dispatcher.HasTakenOver()
	}
	return s
}

// partnerFacts compares this cluster's configuration with the partner's. It returns nil if there is
// no partner.
func (r *Reporter) partnerFacts() *doctor.Partner {
	s, partnerTerms := r.opts.Partner.Status()
	running := r.opts.Configs.Running()
	if s == nil || running == nil {
		return nil
	}
	f := &doctor.Partner{PartnerStatus: *s, Mutual: len(partnerTerms.Home) > 0, SameRoutes: partnerTerms.Routes == running.RoutesHash()}
	matchers, err := match.Parse(partnerTerms.Home)
	if err != nil {
		f.Error = "its partner.home cannot be parsed: " + err.Error()
		return f
	}
	partnerHome := match.NewSet(matchers)
	localGroups, partnerGroups := r.opts.Dispatcher.SharedGroups()
	if i := slices.IndexFunc(localGroups, partnerHome.Match); i >= 0 {
		f.HomeInBoth = localGroups[i].String()
	}
	if rest := slices.DeleteFunc(partnerGroups, partnerHome.Match); len(rest) > 0 {
		f.HomeInNeither = rest[0].String()
	}
	return f
}
