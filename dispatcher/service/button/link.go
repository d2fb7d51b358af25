package button

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// linkService takes the place of a chat service's name in the audit log and the metrics.
const linkService = "link"

// LinkView is all that the holder of an Ack link may see.
type LinkView struct {
	Answer
	// Receiver is empty unless the link is valid.
	Receiver string
	// Group is the ID of the message's group. It is empty unless the link is valid, and for a test.
	Group string
	// Alerts holds the message's alerts that still fire and are not muted.
	Alerts []*alert.Alert
	// Zone is the configured time zone. It is set if there are alerts.
	Zone *time.Location
	// Press is the ID of the acknowledgement that the next press would create. It is set if there are alerts.
	Press string
	// HasNewer is set if the group also has an unacknowledged alert that the link doesn't cover.
	HasNewer bool
}

var (
	starting = Answer{Failed, "This node is still starting. Try again in a few seconds."}
	// The group may have newer alerts, which the link must neither describe nor deny.
	linkOutdated = Answer{Outdated, "The alerts of this message have resolved, or a change of the configuration has moved them. " +
		"For alerts that have fired since, or fired again, use a newer notification or the web UI."}
)

// OpenLink verifies the token of an Ack link, and describes what a press would do. It changes nothing.
func (s *Service) OpenLink(token string) LinkView {
	v, _ := s.readLink(token)
	return v
}

// PressLink verifies the token of an Ack link, and acknowledges its alerts. address is the client's
// host, for the audit log. press is the Press of the view that the user saw, or empty. It acts only once.
func (s *Service) PressLink(ctx context.Context, token, press, address string) LinkView {
	ctx, cancel := context.WithTimeout(ctx, pressTimeout)
	defer cancel()
	v, r := s.readLink(token)
	if r != nil { // only a valid link may cause requests to the leader
		_ = s.opts.CatchUp(ctx) // without a quorum, this node's state must do
		v, r = s.readLink(token)
	}
	var err error
	switch {
	case r != nil && v.Outcome == Ready && s.opts.Acks.Exists(press):
		v.Answer = Answer{Repeated, "The acknowledgement of this press has ended since."}
	case r != nil:
		r.caller.Actor = model.Actor{Name: linkService + ":" + r.by, Address: address}
		v.Answer, err = s.acknowledge(ctx, r)
	case v.Outcome == Ready:
		v.Answer = tested
	}
	v.Answer = s.conclude(linkService, v.Receiver, v.Answer, err)
	return v
}

// readLink returns the view of a link. The request is nil unless the link has alerts that still fire.
func (s *Service) readLink(token string) (LinkView, *request) {
	c, secret := s.config.Load(), s.opts.LinkSecret()
	if c == nil || secret == nil {
		return LinkView{Answer: starting}, nil
	}
	receiver, link := verifyLink(c, secret, token)
	now := s.opts.Now().In(c.Zone())
	switch {
	case receiver == "":
		return LinkView{
			Answer: Answer{
				Invalid,
				"It is incomplete, altered or older than the cluster key, or its receiver no longer has the Ack button. Use the web UI.",
			},
		}, nil
	case link.IsExpired(now):
		return LinkView{Answer: Answer{Expired, "A link works for one day. Use a newer notification, or the web UI."}}, nil
	case link.GroupID() == notify.TestGroup:
		return LinkView{Answer: Answer{Ready, "This is a test. Press the button to check that it reaches Tocsin."}, Receiver: receiver}, nil
	}
	r := &request{
		Button: notify.AckButton, by: fmt.Sprintf("%.100s", receiver), comment: "Pressed the link in a notification",
		now: now, groups: s.opts.Groups(dispatcher.GroupFilter{}),
	}
	ends := s.endsSince(link.SentAt())
	r.selectAlerts(c, receiver, link, func(g *dispatcher.GroupView, a *alert.Alert, listed dispatcher.Listed) bool {
		return listed.MayInclude(a.Hash) && link.Covers(a, startBeforeFlaps(a, ends[a.Hash], g.Route.GroupInterval))
	})
	switch {
	case len(r.shown) > 0:
		// Concurrent presses get the same ID, and so create one acknowledgement. Once that has ended,
		// the link works again.
		r.hash = sha256.Sum256([]byte(token))
		for s.opts.Acks.Exists(ack.IDFrom(r.hash)) {
			r.hash = sha256.Sum256(r.hash[:])
		}
		return LinkView{
			Answer: s.checkAck(r), Receiver: receiver, Group: link.GroupID(), Alerts: r.unmuted, Zone: c.Zone(),
			Press: ack.IDFrom(r.hash), HasNewer: s.hasUnackedNewer(r),
		}, r
	case !s.opts.HasAlerts():
		return LinkView{Answer: starting, Receiver: receiver, Group: link.GroupID()}, nil
	}
	return LinkView{Answer: linkOutdated, Receiver: receiver, Group: link.GroupID()}, nil
}

// endsSince returns, by alert and oldest first, the ends that this node has seen since t.
func (s *Service) endsSince(t time.Time) map[model.AlertHash][]statelog.Change {
	ends := make(map[model.AlertHash][]statelog.Change)
	for c := range s.opts.Changes.All() {
		if isEnd := c.Kind == statelog.Resolved || c.Kind == statelog.TimedOut; isEnd && !c.At.Before(t) {
			ends[c.Hash] = append(ends[c.Hash], c)
		}
	}
	return ends
}

// startBeforeFlaps returns when an alert began to fire, ignoring gaps of at most maxGap. A short gap
// may cause no notification, so the earlier link is the only one that the receiver has.
func startBeforeFlaps(a *alert.Alert, ends []statelog.Change, maxGap time.Duration) time.Time {
	start := alert.Time(a.StartsAt)
	for _, end := range slices.Backward(ends) {
		if start.Sub(end.At) <= maxGap && end.StartsAt.Before(start) {
			start = end.StartsAt
		}
	}
	return start
}

// verifyLink returns the receiver for which a token was signed, or "". The receiver or its rotation
// must still have the Ack button.
func verifyLink(c *config.Config, secret []byte, token string) (string, notify.Link) {
	for name, p := range c.Extensions.Receivers {
		if !slices.Contains(p.Buttons, notify.AckButton) {
			continue
		}
		for _, receiver := range c.Extensions.WithMembers(name) {
			if link, ok := notify.VerifyLink(token, secret, receiver); ok {
				return receiver, link
			}
		}
	}
	return "", notify.Link{}
}
