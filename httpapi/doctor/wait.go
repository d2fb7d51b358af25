package doctor

import (
	"slices"
	"time"
)

// Wait follows the nodes over several rounds of queries, to prove that alerts reach each of them now. The
// zero value is ready for use.
type Wait struct {
	// first holds each node's first facts, by ID. Later ones are compared with them, so no clocks must agree.
	first map[string]*Facts
}

const noPostFix = "if no alert fires, Prometheus posts nothing: add an always-firing rule. A load balancer may skip a node: list each node under alerting.alertmanagers. " +
	"Otherwise see Prometheus's log for \"Error sending alerts\", and check port 9093, the node's certificate, and --web.config.file in its flags (tocsin.env)"

// Diagnose is like the function [Diagnose], and also checks that each node has accepted a post since its first
// response. isSettled is false if a later round may have a better result.
func (w *Wait) Diagnose(responses []Response) (checks []Check, isSettled bool) {
	if w.first == nil {
		w.first = make(map[string]*Facts)
	}
	var rep report
	isSettled = true
	for _, resp := range responses {
		n := resp.Facts
		if n == nil {
			continue
		}
		first := w.first[string(n.Node.ID)]
		if first == nil {
			first, w.first[string(n.Node.ID)] = n, n
		}
		switch {
		case n.lastPost().After(first.lastPost()):
			rep.ok(CheckPosts, n.name(), "the node has accepted alerts")
			// An earlier rejection may be repaired. Only the whole wait can show that, if there are two senders.
			isSettled = isSettled && len(n.Rejected) == 0
			n.Rejected = slices.DeleteFunc(n.Rejected, func(now RejectedSender) bool {
				return slices.ContainsFunc(first.Rejected, func(old RejectedSender) bool { return old.Last.Equal(now.Last) })
			})
		case len(n.Rejected) > 0:
			finding, fix := describeRejected(n.Rejected)
			rep.fail(CheckPosts, n.name(), "the node has accepted no alerts; "+finding, fix)
		default:
			rep.fail(CheckPosts, n.name(), "no alerts have reached the node during the wait", noPostFix)
		}
	}
	checks = append(rep, Diagnose(responses)...)
	return checks, isSettled && len(rep) > 0 && !slices.ContainsFunc(checks, func(c Check) bool {
		return c.Result != OK && slices.Contains([]string{CheckPosts, CheckNode, CheckMember, CheckQuorum, CheckPeers}, c.Name)
	})
}

// lastPost returns the time at which the node last accepted alerts, or the zero time.
func (f *Facts) lastPost() (last time.Time) {
	for _, s := range f.Sources {
		if s.Last.After(last) {
			last = s.Last
		}
	}
	return last
}
