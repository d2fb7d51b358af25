package peers

import (
	"context"
	"encoding/json"
	"sync"

	"tocsin/cluster/gossip"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// AnnounceShutdown sends this node's metadata to the other members. Call it after SetDraining.
// Gossip alone is not enough, because the message with which a node leaves replaces its pending
// metadata. AnnounceShutdown blocks for at most a second, and ignores members that do not respond.
func (ps *Peers) AnnounceShutdown(ctx context.Context) {
	body, err := ps.HandleProbe(ctx, nil)
	if err != nil {
		return // PublishMeta has logged the error
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, p := range ps.ListPeers() {
		if p.Self || !p.IsMember() {
			continue
		}
		wg.Go(func() {
			if _, err := ps.opts.Client.Call(ctx, p.Raft, transport.RouteStopping, body); err != nil {
				ps.log.Debug("Failed to announce shutdown", "node", p.ID, "err", err)
			}
		})
	}
	wg.Wait()
}

// HandleShutdown serves transport.RouteStopping, whose body is a probe response.
func (ps *Peers) HandleShutdown(_ context.Context, body []byte) ([]byte, error) {
	var resp probeResponse
	err := json.Unmarshal(body, &resp)
	if err == nil {
		resp.meta, err = gossip.DecodeMeta(resp.Meta)
	}
	if err != nil {
		return nil, transport.Refusef("malformed shutdown announcement")
	}
	if ps.isMember(resp.meta.ID) && ps.probes.recordResponse(resp.meta.ID, resp, ps.opts.Machine.View().Index()) {
		ps.Refresh()
	}
	return nil, nil
}

// HasAnnouncedShutdown reports whether a node was draining when this node last heard from it
// directly. It ignores gossip, which may deliver older metadata after the announcement.
func (ps *Peers) HasAnnouncedShutdown(id model.NodeID) bool {
	last, _ := ps.probes.get(id)
	return last.meta.Has(gossip.FlagDraining)
}
