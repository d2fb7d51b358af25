package clustertest

import "slices"

// hold stops one direction of one stream. See Network.HoldStream.
type hold struct {
	link link
	skip int   // writes to let through first
	half *half // nil until a write is held
}

// HoldStream delays one stream from one host to another. It lets the first skipWrites writes
// between the hosts pass. The next write, and everything that follows it on the same stream, is
// held until release is called. Other streams are unaffected, and Heal does not end the hold.
// release reports whether a stream was held.
func (n *Network) HoldStream(from, to string, skip int) (release func() bool) {
	h := &hold{link: link{from, to, TCP}, skip: skip}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds = append(n.holds, h)
	return func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.holds = slices.DeleteFunc(n.holds, func(o *hold) bool { return o == h })
		n.wake()
		return h.half != nil
	}
}

// countWrite counts a write toward the holds on the stream's link.
func (n *Network) countWrite(to *half) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.holds {
		if h.half != nil || h.link != to.link {
			continue
		}
		if h.skip--; h.skip < 0 {
			h.half = to
		}
	}
}

// streamState is like linkState, but for one direction of a stream. A held stream counts as cut.
func (n *Network) streamState(stream *half) (fault, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := n.fault(stream.link)
	f.cut = f.cut || slices.ContainsFunc(n.holds, func(h *hold) bool { return h.half == stream })
	return f, n.changed
}
