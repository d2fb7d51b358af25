package clustertest

import "slices"

// hold stops one direction of one stream. See Network.HoldStream.
type hold struct {
	link       link
	skipWrites int        // writes to let through first
	stream     *direction // nil until a write is held
}

// HoldStream delays one stream from one host to another. It lets the first skipWrites writes
// between the hosts pass. The next write, and everything that follows it on the same stream, is
// held until the returned function is called. That function reports whether a stream was held.
// Other streams are unaffected, and Heal does not end the hold.
func (n *Network) HoldStream(from, to string, skipWrites int) (release func() bool) {
	h := &hold{link: link{from, to, TCP}, skipWrites: skipWrites}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds = append(n.holds, h)
	return func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.holds = slices.DeleteFunc(n.holds, func(o *hold) bool { return o == h })
		n.wake()
		return h.stream != nil
	}
}

// countWrite counts a write toward the holds on the stream's link.
func (n *Network) countWrite(to *direction) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.holds {
		if h.stream != nil || h.link != to.link {
			continue
		}
		h.skipWrites--
		if h.skipWrites < 0 {
			h.stream = to
		}
	}
}

// streamState is like linkState, but for one direction of a stream. A held stream counts as cut.
func (n *Network) streamState(stream *direction) (fault, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := n.fault(stream.link)
	f.cut = f.cut || slices.ContainsFunc(n.holds, func(h *hold) bool { return h.stream == stream })
	return f, n.changed
}
