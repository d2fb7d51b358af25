package button

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/google/uuid"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/match/suggest"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// Press is one press of a button.
type Press struct {
	// Service is the name of the chat service, and Token the token of the bot that got the press.
	Service, Token string
	// ID is the service's ID for the press. It stays the same if the press is delivered again.
	ID string
	// Value is the button's value, which is not verified yet.
	Value            string
	UserID, UserName string
}

// Outcome classifies a press. Only Done means that it has certainly changed something.
type Outcome string

// The outcomes.
const (
	Done     Outcome = "done"
	Repeated Outcome = "repeated" // this press or another has had the effect already
	Outdated Outcome = "outdated" // the alerts or the button are gone
	Invalid  Outcome = "invalid"  // the signature is wrong
	Failed   Outcome = "failed"
	Tested   Outcome = "tested"  // the button is from a test notification
	Expired  Outcome = "expired" // the link is too old
	Ready    Outcome = "ready"   // the link was only opened, and can be pressed
)

// Answer is the response to a press, in plain text.
type Answer struct {
	Outcome Outcome
	Text    string
}

// Press verifies a press and carries it out. ctx must have a deadline.
func (s *Service) Press(ctx context.Context, p Press) Answer {
	p.UserID, p.UserName = printable(p.UserID), printable(cmp.Or(p.UserName, p.UserID))
	a, err := s.press(ctx, &p)
	return s.conclude(p.Service, p.UserName, a, err)
}

// conclude turns the result of a press into the final answer, and counts it.
func (s *Service) conclude(service, user string, a Answer, err error) Answer {
	switch {
	case errors.Is(err, model.ErrConflict):
		a = handled // another node was faster
	case errors.Is(err, silence.ErrInvalid):
		a = Answer{Failed, "Not silenced: " + err.Error() + "."}
	case err != nil:
		s.opts.Logger.Warn("Failed to carry out button press", "service", service, "user", user, "err", err)
		a = Answer{Failed, "Tocsin could not confirm this press. Press again, or use the web UI."}
	case a.Outcome == Done && !s.opts.HasQuorum():
		a.Text += " " + s.opts.NodeName() + " has no quorum, so you may be notified again."
	}
	s.presses.WithLabelValues(strings.ToLower(service), string(a.Outcome)).Inc()
	return a
}

var (
	handled = Answer{Repeated, "This press has already been handled."}
	tested  = Answer{Tested, "Your press has reached Tocsin. This was a test, so nothing was changed."}
)

// request is a verified press.
type request struct {
	notify.Button
	caller authz.Caller
	// by is the user's name, and comment the comment for an acknowledgement or a silence.
	by, comment string
	// hash identifies the press.
	hash [sha256.Size]byte
	// now is in the configured time zone.
	now    time.Time
	groups []dispatcher.GroupView
	// shown holds the message's alerts that still fire, and unmuted those of them that are not muted.
	shown   []dispatcher.GroupedAlert
	unmuted []*alert.Alert
	// newer holds the group's other alerts that are not muted.
	newer []*alert.Alert
}

func (s *Service) press(ctx context.Context, p *Press) (Answer, error) {
	c := s.config.Load()
	receiver, v := s.verify(c, p)
	if receiver == "" {
		return Answer{Invalid, "This button is not valid. It is from another cluster, or the configuration has changed."}, nil
	}
	if v.GroupID() == notify.TestGroup {
		return tested, nil
	}
	// Without a quorum, this node's state must do.
	if err := s.opts.CatchUp(ctx); err != nil && ctx.Err() != nil {
		return Answer{}, err
	}
	r := request{
		Button: v.Button, by: p.UserName, comment: "Pressed in " + p.Service, now: s.opts.Now().In(c.Zone()),
		hash: sha256.Sum256(fmt.Appendf(nil, "%q %q", p.ID, p.Value)), groups: s.opts.Groups(dispatcher.GroupFilter{}),
	}
	r.caller.Actor.Name = strings.ToLower(p.Service) + ":" + p.UserID + " " + p.UserName
	// A button also covers an alert of its message that has resolved in between, however long ago.
	ends := s.endsSince(v.SentAt())
	covers := func(_ *dispatcher.GroupView, a *alert.Alert, listed dispatcher.Listed) bool {
		switch {
		case v.ListsAlerts():
			return v.Has(a.Hash)
		case listed.Exact:
			return listed.MayInclude(a.Hash) && v.Covers(a, v.SentAt())
		}
		return listed.MayInclude(a.Hash) && v.Covers(a, startBeforeFlaps(a, ends[a.Hash], math.MaxInt64))
	}
	switch {
	case !r.selectAlerts(c, receiver, v.Link, covers):
		return Answer{Outdated, "These alerts are over, or the configuration has changed."}, nil
	case len(r.shown) == 0:
		return Answer{Outdated, "These alerts are over. For those that fire now, use a newer notification."}, nil
	case len(r.shown) > int(v.Count):
		return Answer{Outdated, "Tocsin can no longer tell which alerts this message had. Use a newer notification, or the web UI."}, nil
	case v.Silence == 0:
		return s.acknowledge(ctx, &r)
	}
	return s.silence(ctx, &r)
}

// selectAlerts finds the alerts of a group that the message covers, and restricts the caller to the
// group's team. It returns false if the group is gone, or does not offer the button to the receiver.
//
// The filter in a link is too small for a large message, so covers also gets what the ledger knows.
func (r *request) selectAlerts(
	c *config.Config,
	receiver string,
	link notify.Link,
	covers func(*dispatcher.GroupView, *alert.Alert, dispatcher.Listed) bool,
) bool {
	group := link.GroupID()
	// A team knows its bot's token, and can sign anything. So check that the group notifies the receiver.
	i := slices.IndexFunc(r.groups, func(g dispatcher.GroupView) bool {
		return slices.Contains(g.Buttons(receiver), r.Button) && model.GroupID(g.Receiver, g.LedgerKey) == group
	})
	if i < 0 { // after a route edit, a group can change its key at any time
		i = slices.IndexFunc(r.groups, func(g dispatcher.GroupView) bool {
			return slices.Contains(g.Buttons(receiver), r.Button) && g.WasNotifiedAs(group)
		})
	}
	if i < 0 {
		return false
	}
	if team := c.Extensions.TeamOf(r.groups[i].Receiver); team != "" {
		r.caller.Scope = config.Scope{c.Extensions.Teams[team]}
	}
	listed := r.groups[i].Listed(receiver, link.SentAt())
	for _, a := range r.groups[i].Alerts {
		if !covers(&r.groups[i], a.Alert, listed) {
			if a.Status.State != dispatcher.StateSuppressed {
				r.newer = append(r.newer, a.Alert)
			}
			continue
		}
		r.shown = append(r.shown, a)
		if a.Status.State != dispatcher.StateSuppressed {
			r.unmuted = append(r.unmuted, a.Alert)
		}
	}
	return true
}

// verify returns the receiver for which the press's value was signed, or "". The receiver must still
// have the bot.
func (s *Service) verify(c *config.Config, p *Press) (string, notify.ButtonValue) {
	for receiver, bot := range botsOf(c) {
		v, ok := notify.VerifyButton(p.Value, p.Token, s.opts.ClusterID(), receiver)
		if !ok || bot.Service != p.Service {
			continue
		}
		if token, err := bot.Token(); err == nil && token == p.Token {
			return receiver, v
		}
	}
	return "", notify.ButtonValue{}
}

// checkAck returns the outcome Ready if r has something to acknowledge, and otherwise says why not.
func (s *Service) checkAck(r *request) Answer {
	if len(r.unmuted) == 0 {
		return Answer{Outdated, "These alerts are muted now, so there is nothing to acknowledge."}
	}
	var existing []*model.Ack
	for _, a := range r.unmuted {
		existing = s.opts.Acks.Of(a, r.now)
		if len(existing) == 0 {
			return Answer{Outcome: Ready}
		}
	}
	return Answer{Repeated, existing[0].By + " is already on it." + s.newerText(r)}
}

// hasUnackedNewer reports whether the group has an unacknowledged alert that the message lacks.
func (s *Service) hasUnackedNewer(r *request) bool {
	return slices.ContainsFunc(r.newer, func(a *alert.Alert) bool { return len(s.opts.Acks.Of(a, r.now)) == 0 })
}

// newerText keeps an acknowledgement from reading as if it covered the whole group. It describes no alert, because
// the user may see only those of the message.
func (s *Service) newerText(r *request) string {
	if !s.hasUnackedNewer(r) {
		return ""
	}
	return " A newer alert of this group is not acknowledged. Use a newer notification, or the web UI."
}

func (s *Service) acknowledge(ctx context.Context, r *request) (Answer, error) {
	id := ack.IDFrom(r.hash)
	if s.opts.Acks.Exists(id) {
		return handled, nil
	}
	if answer := s.checkAck(r); answer.Outcome != Ready {
		return answer, nil
	}
	a, err := s.opts.Acks.AddWithID(ctx, r.caller, id, r.by, r.comment, r.unmuted, 0)
	if err != nil {
		return Answer{}, err
	}
	count := fmt.Sprint(len(a.Alerts), " alerts")
	if len(a.Alerts) == 1 {
		count = "1 alert"
	}
	return Answer{Done, fmt.Sprintf("%s is on it: %s, until %s.", r.by, count, r.format(a.Until)) + s.newerText(r)}, nil
}

func (s *Service) silence(ctx context.Context, r *request) (Answer, error) {
	id := uuid.NewSHA1(uuid.Nil, r.hash[:]).String()
	if _, ok := s.opts.Silences.Silence(id); ok {
		return handled, nil
	}
	alerts := r.unmuted
	if len(alerts) == 0 { // a longer silence may follow a shorter one
		for _, a := range r.shown {
			if !slices.ContainsFunc(a.Status.SilencedBy, func(id string) bool { return s.isAsLong(id, r.Silence) }) {
				alerts = append(alerts, a.Alert)
			}
		}
	}
	if len(alerts) == 0 {
		return Answer{Repeated, "These alerts are already silenced."}, nil
	}
	sets := r.matcherSets(alerts)
	if len(sets) == 0 {
		return Answer{Outdated, "No silence would cover only these alerts. Use a newer notification, or the web UI."}, nil
	}
	written := &model.Silence{EndsAt: model.MillisOf(r.now.Add(r.Silence)), CreatedBy: r.by, Comment: r.comment}
	var texts []string
	for _, matchers := range sets {
		var set []model.Matcher
		for _, m := range matchers {
			set = append(set, match.ToModel(m))
		}
		written.MatcherSets = append(written.MatcherSets, set)
		texts = append(texts, labels.Matchers(matchers).String())
	}
	if err := s.opts.Silences.Create(ctx, r.caller, id, *written); err != nil {
		return Answer{}, err
	}
	return Answer{Done, fmt.Sprintf("Silenced by %s until %s: %.300s.", r.by, r.format(written.EndsAt), strings.Join(texts, " or "))}, nil
}

// isAsLong reports whether a silence was made for as long as a new one of duration d would be.
func (s *Service) isAsLong(id string, d time.Duration) bool {
	old, ok := s.opts.Silences.Silence(id)
	return ok && old.EndsAt.Time().Sub(old.StartsAt.Time()) >= d-min(d/2, time.Minute)
}

// maxMatcherSets keeps the silence of a press cheap to match, and within the size limit of a silence.
const maxMatcherSets = 500

// matcherSets returns the matchers of a silence for the alerts. It returns nil if there are too many, or if they
// would mute another alert, in any group. That can only be one with additional labels.
func (r *request) matcherSets(alerts []*alert.Alert) [][]*labels.Matcher {
	var selected []alert.Labels
	isSelected := make(map[model.AlertHash]bool)
	for _, a := range alerts {
		selected = append(selected, a.Labels)
		isSelected[a.Hash] = true
	}
	sets := suggest.Exact(selected)
	if len(sets) > maxMatcherSets {
		return nil
	}
	for _, set := range sets {
		filter := match.NewFilter(set)
		for _, g := range r.groups {
			if slices.ContainsFunc(g.Alerts, func(a dispatcher.GroupedAlert) bool {
				return !isSelected[a.Alert.Hash] && a.Status.State != dispatcher.StateSuppressed && filter.Match(a.Alert.Labels)
			}) {
				return nil
			}
		}
	}
	return sets
}

// format formats an end time, with the date unless it is today.
func (r *request) format(end model.Millis) string {
	t := end.Time().In(r.now.Location())
	if t.YearDay() == r.now.YearDay() {
		return t.Format("15:04 MST")
	}
	return t.Format("Mon 2 Jan 15:04 MST")
}

// printable makes a name from a chat service safe to store and display.
func printable(name string) string {
	return fmt.Sprintf("%.40s", strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, name))
}
