package doctor

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Wait follows the nodes over several rounds of queries, to prove that alerts reach each of them now. It holds
// each node's first facts. Later ones are compared with them, so no clocks must agree.
type Wait map[model.NodeID]*Facts

const noPostFix = "if no alert fires, Prometheus posts nothing: add an always-firing rule. " +
	"A load balancer may skip a node: list each node under alerting.alertmanagers. " +
	"Otherwise check port 9093, the node's certificate and its --web.config.file: " +
	"look for \"Error sending alerts\" in Prometheus's log, and for \"TLS handshake error\" in the node's"

// Diagnose is like the function [Diagnose], and also checks that each node has accepted a post since its first
// response. isSettled is false if a later round may have a better result.
func (w Wait) Diagnose(responses []Response) (checks []Check, isSettled bool) {
	var rep report
	isSettled = true
	for _, resp := range responses {
		n := resp.Facts
		if n == nil {
			continue
		}
		first := cmp.Or(w[n.Node.ID], n)
		w[n.Node.ID] = first
		switch {
		case n.lastPost().After(first.lastPost()):
			rep.ok(CheckPosts, n.name(), "the node has accepted alerts")
			// Only the whole wait shows that a second sender has its token, or that its rejections have ended.
			needsToken := n.Node.AnonymousRole == "none" || n.Node.AnonymousRole == "viewer"
			isSettled = isSettled && len(n.Rejected) == 0 && !needsToken
			n.Rejected = slices.DeleteFunc(n.Rejected, func(now RejectedSender) bool {
				return slices.ContainsFunc(first.Rejected, func(old RejectedSender) bool { return old.Last.Equal(now.Last) })
			})
		case len(n.Rejected) > 0:
			// checkRejected names the sender.
			rep.fail(CheckPosts, n.name(), "the node has accepted no alerts during the wait, and has rejected a sender", "")
		default:
			rep.fail(CheckPosts, n.name(), "no alerts have reached the node during the wait", noPostFix)
		}
	}
	checks = append(rep, Diagnose(responses)...)
	w.Judge(checks)
	return checks, isSettled && len(rep) > 0 && !slices.ContainsFunc(checks, func(c Check) bool {
		return c.Result != OK && slices.Contains([]string{CheckPosts, CheckNode, CheckMember, CheckQuorum, CheckPeers}, c.Name)
	})
}

// Judge turns the warnings about a lost file or an absent peer into failures. Usually such a file or machine is gone
// on purpose. But a wait ends a rescue, which isn't complete without it. [Wait.Diagnose] judges its own checks.
func (Wait) Judge(checks []Check) {
	for i, c := range checks {
		if c.Result == Warn && (c.Name == CheckArchive || c.Name == CheckPeers) {
			checks[i].Result = Fail
		}
	}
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
