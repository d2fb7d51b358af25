package clustertest

import "slices"

// hold stops one direction of one stream: see Network.HoldStream.
type hold struct {
	link link
	skip int   // writes that still pass
	half *half // nil until a write is held
}

// HoldStream makes one stream from one host to another late. The next skip writes between them pass.
// The write after those does not arrive, nor what follows it on its stream, until release is called.
// All other streams go on, and Heal does not end it. release reports whether a stream was held.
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

// countWrite lets the holds of a stream's link count a write to it.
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

// streamState is state for one direction of a stream. A stream that is held counts as cut.
func (n *Network) streamState(of *half) (fault, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := n.fault(of.link)
	f.cut = f.cut || slices.ContainsFunc(n.holds, func(h *hold) bool { return h.half == of })
	return f, n.changed
}
