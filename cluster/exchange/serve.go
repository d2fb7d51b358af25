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
	if h := r.head(); r.err == nil {
		x.heardOf(h)
	}
	out := binary.LittleEndian.AppendUint64(nil, x.boot)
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
func (x *Exchange) heardOf(h head) {
	if l := x.link(h.from); l != nil {
		l.mu.Lock()
		l.peerAskedAt = time.Now()
		l.mu.Unlock()
		l.answered(h.boot)
	}
	for _, id := range h.cut {
		if l := x.link(id); l != nil && l.isUp() {
			signal(l.compareNow)
		}
	}
}

func (x *Exchange) serveRefresh(out []byte, r *reader) []byte {
	states := r.states()
	if r.err != nil {
		return out
	}
	var moves []State
	for _, s := range states {
		own, known := x.opts.Store.State(s.Hash)
		switch judge(own, known, s) {
		case move:
			moves = append(moves, s)
		case take:
			if !known || s.Updated >= own.Updated {
				out = binary.LittleEndian.AppendUint64(out, s.Hash)
			}
		}
	}
	x.move(moves)
	return out
}

func (x *Exchange) serveCompare(out []byte, r *reader) []byte {
	q := r.comparison()
	if r.err != nil {
		return out
	}
	own := sumsOf(x.opts.Store, q.horizon)
	var c contrast
	for b := q.from; b < buckets; b++ {
		if own[b] != q.sums[b] {
			c.differ.add(b)
		}
	}
	listing := c.differ.listing(x.opts.Store)
	for c.next = q.from; c.next < buckets; c.next++ {
		if len(c.entries)*entryBytes >= chunkListing {
			break
		}
		c.entries = append(c.entries, listing[c.next]...)
	}
	return c.append(out)
}

func (x *Exchange) servePull(out []byte, r *reader) []byte {
	hashes := r.hashes()
	done, at := 0, len(out)
	out = slices.Grow(out, min(chunk+chunk/8, 512*len(hashes)))
	out = binary.LittleEndian.AppendUint32(out, 0)
	for done < len(hashes) && len(out) < chunk {
		out = appendRecord(out, x.opts.Store, hashes[done])
		done++
	}
	binary.LittleEndian.PutUint32(out[at:], uint32(done))
	return out
}

// receive merges a peer's alerts. A merge result that neither node had before is queued for all
// peers.
func (x *Exchange) receive(records []record) {
	var bodies [][]byte
	var moves, before, theirs []State
	for i := range records {
		own, known := x.opts.Store.State(records[i].Hash)
		switch judge(own, known, records[i].State) {
		case take:
			bodies = append(bodies, records[i].body)
			before, theirs = append(before, own), append(theirs, records[i].State)
		case move:
			moves = append(moves, records[i].State)
		}
	}
	x.move(moves)
	if len(bodies) == 0 {
		return
	}
	if n := x.opts.Store.Take(bodies); n > 0 {
		x.metrics.refused.Add(float64(n))
	}
	x.metrics.taken.Add(float64(len(bodies)))
	var made []uint64
	for i, t := range theirs {
		own, known := x.opts.Store.State(t.Hash)
		if known && own != before[i] && own != t {
			made = append(made, t.Hash)
		}
	}
	x.Changed(made, nil, false)
}

func (x *Exchange) move(states []State) {
	if len(states) > 0 {
		x.opts.Store.Move(states)
		x.metrics.moved.Add(float64(len(states)))
	}
}
