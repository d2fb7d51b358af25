package exchange

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"tocsin/cluster/transport"
)

// serve handles a peer's request.
func (x *Exchange) serve(_ context.Context, kind uint8, body []byte) ([]byte, error) {
	x.metrics.received(kind, body)
	r := &reader{rest: body}
	if h := r.header(); r.err == nil {
		x.observeRequest(h)
	}
	out := binary.LittleEndian.AppendUint64(nil, x.bootID)
	switch kind {
	case kindPush:
		if records := r.records(); r.err == nil {
			x.receive(records)
		}
	case kindRefresh:
		out = x.serveRefresh(out, r)
	case kindCompare:
		out = x.serveCompare(out, r)
	case kindPull:
		out = x.servePull(out, r)
	default:
		return nil, &transport.RemoteError{Code: transport.CodeRefused, Message: "unknown request kind"}
	}
	if r.err != nil {
		return nil, &transport.RemoteError{Code: transport.CodeRefused, Message: r.err.Error()}
	}
	x.metrics.sent(kind, out)
	return out, nil
}

// observeRequest records contact with the sender. It also requests a comparison with each peer that
// the sender cannot reach but this node can, so that the sender gets that peer's alerts from here.
func (x *Exchange) observeRequest(h header) {
	if l := x.findLink(h.from); l != nil {
		l.mu.Lock()
		l.lastRequest = time.Now()
		l.mu.Unlock()
		l.observeBoot(h.bootID)
	}
	for _, id := range h.unreachable {
		if l := x.findLink(id); l != nil && l.isUp() {
			signal(l.compareNow)
		}
	}
}

func (x *Exchange) serveRefresh(out []byte, r *reader) []byte {
	states := r.states()
	if r.err != nil {
		return out
	}
	var refreshes []State
	for _, s := range states {
		local, known := x.opts.Store.State(s.Hash)
		switch chooseAction(local, known, s) {
		case actionRefresh:
			refreshes = append(refreshes, s)
		case actionMerge:
			if !known || s.Updated >= local.Updated {
				out = binary.LittleEndian.AppendUint64(out, s.Hash)
			}
		}
	}
	x.applyRefreshes(refreshes)
	return out
}

func (x *Exchange) serveCompare(out []byte, r *reader) []byte {
	q := r.compareRequest()
	if r.err != nil {
		return out
	}
	local := sumsOf(x.opts.Store, q.horizon)
	var c compareResponse
	for b := q.firstBucket; b < buckets; b++ {
		if local[b] != q.sums[b] {
			c.differing.add(b)
		}
	}
	listing := c.differing.listing(x.opts.Store)
	for c.nextBucket = q.firstBucket; c.nextBucket < buckets; c.nextBucket++ {
		if len(c.entries)*entryBytes >= listingChunkBytes {
			break
		}
		c.entries = append(c.entries, listing[c.nextBucket]...)
	}
	return c.append(out)
}

func (x *Exchange) servePull(out []byte, r *reader) []byte {
	hashes := r.hashes()
	done, countOffset := 0, len(out)
	out = slices.Grow(out, min(chunkBytes+chunkBytes/8, 512*len(hashes)))
	out = binary.LittleEndian.AppendUint32(out, 0)
	for done < len(hashes) && len(out) < chunkBytes {
		out = appendRecord(out, x.opts.Store, hashes[done])
		done++
	}
	binary.LittleEndian.PutUint32(out[countOffset:], uint32(done))
	return out
}

// receive merges a peer's alerts. A merge result that neither node had before is queued for all
// peers.
func (x *Exchange) receive(records []record) {
	var bodies [][]byte
	var refreshes, before, remote []State
	for i := range records {
		local, known := x.opts.Store.State(records[i].state.Hash)
		switch chooseAction(local, known, records[i].state) {
		case actionMerge:
			bodies = append(bodies, records[i].body)
			before, remote = append(before, local), append(remote, records[i].state)
		case actionRefresh:
			refreshes = append(refreshes, records[i].state)
		}
	}
	x.applyRefreshes(refreshes)
	if len(bodies) == 0 {
		return
	}
	if n := x.opts.Store.Merge(bodies); n > 0 {
		x.metrics.unreadable.Add(float64(n))
	}
	x.metrics.merged.Add(float64(len(bodies)))
	var merged []uint64
	for i, t := range remote {
		local, known := x.opts.Store.State(t.Hash)
		if known && local != before[i] && local != t {
			merged = append(merged, t.Hash)
		}
	}
	x.Changed(merged, nil, false)
}

func (x *Exchange) applyRefreshes(states []State) {
	if len(states) > 0 {
		x.opts.Store.Refresh(states)
		x.metrics.refreshed.Add(float64(len(states)))
	}
}
