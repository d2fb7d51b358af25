package why

import (
	"cmp"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/mute"
	"tocsin/fsm/model"
)

// Verdict is a story in one line: who was notified, or why no one is.
type Verdict struct {
	// First is the fact, Then explains it. At stands behind Then, as the time from or until
	// then, and After behind At. Note is a comment of somebody.
	First string     `json:"first"`
	Then  string     `json:"then,omitempty"`
	At    model.Time `json:"at,omitzero"`
	After string     `json:"after,omitempty"`
	Note  string     `json:"note,omitempty"`
	// Failed: somebody should have been notified, and was not.
	Failed bool `json:"failed,omitempty"`
}

// Verdict says who was notified of a group, or why no one is.
func (t *Teller) Verdict(g *Group) Verdict {
	if g.Held {
		return t.heldBy(g)
	}
	return t.withEscalation(g, verdictOf(g.Receiver, t.opts.Dispatcher.Outlook(g.GroupView)))
}

const noOneReached = "No one reached: "

// verdictOf puts failures first, then who knows.
func verdictOf(receiver string, all []dispatcher.Outlook) Verdict {
	if len(all) == 0 {
		return Verdict{First: "No one is notified", Then: "receiver " + receiver + " has no integrations"}
	}
	names := IntegrationNames(all)
	var known, failed []string
	var last, next time.Time
	sending := false
	for i := range all {
		o := &all[i]
		sending = sending || o.Sending
		switch {
		case o.Failures > 0:
			failed = append(failed, names[i])
			next = o.Next
		case o.Notified:
			known = append(known, names[i])
			last = later(last, o.Last)
		case next.IsZero() || !o.Next.IsZero() && o.Next.Before(next):
			next = o.Next
		}
	}
	to := receiver + ": " + strings.Join(names, ", ")
	switch {
	case len(failed) > 0 && len(all) == 1 && all[0].Valid > 0: // people are reached by other routes
		return Verdict{First: "Forwarding to " + receiver + " failed", Then: nextTry(next), At: model.At(next), Failed: true}
	case len(failed) > 0 && len(known) == 0:
		return Verdict{First: noOneReached + strings.Join(failed, ", ") + " of " + receiver + " failed", Then: nextTry(next), At: model.At(next), Failed: true}
	case len(failed) > 0:
		return Verdict{First: strings.Join(failed, ", ") + " of " + receiver + " failed", Then: strings.Join(known, ", ") + " notified", At: model.At(last), After: "ago", Failed: true}
	case len(known) > 0 && all[0].Valid > 0 && all[0].Notified:
		return Verdict{First: receiver, Then: "forwarded", At: model.At(all[0].Last), After: "ago"}
	case len(known) > 0:
		return Verdict{First: receiver + ": " + strings.Join(known, ", "), Then: "notified", At: model.At(last), After: "ago"}
	case all[0].Limit != nil:
		return Verdict{First: "Waits", Then: "receiver " + receiver + " is at " + limitText(all[0].Limit)}
	case all[0].Partner.Due:
		return Verdict{First: to, Then: "left to partner " + all[0].Partner.Name}
	case sending:
		return Verdict{First: to, Then: "is being notified"}
	case next.IsZero():
		return Verdict{First: to, Then: "not notified"}
	default:
		return Verdict{First: to, Then: "will be notified in", At: model.At(next)}
	}
}

// nextTry stands before the time of the next try, if one is to come.
func nextTry(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return "next try in"
}

// heldBy says what holds a group back.
func (t *Teller) heldBy(g *Group) Verdict {
	switch s := &g.Lead.Status; StateOf(g.Lead) {
	case Inhibited:
		if by, _, ok := t.opts.Dispatcher.InhibitedBy(g.Lead.Alert); ok && by.Name() != "" {
			return Verdict{First: "Inhibited by " + by.Name()}
		}
		return Verdict{First: "Inhibited by another alert"}
	case Muted:
		v := Verdict{First: mutedText(g.Route, strings.Join(s.MutedBy, ", "))}
		if _, until := t.opts.Dispatcher.Muted(g.Route); !until.IsZero() {
			v.Then, v.At = "for another", model.At(until)
		}
		return v
	default:
		last := t.lastSilence(s.SilencedBy)
		if last == nil {
			return Verdict{First: "Silenced"}
		}
		then := "for another"
		if mute.UntilResolved(last) {
			then = "until resolved, at most"
		}
		return Verdict{First: silencedText(last), Then: then, At: model.AtMillis(last.EndsAt), Note: last.Comment}
	}
}

// lastSilence is the silence that expires last; nil if none is known.
func (t *Teller) lastSilence(ids []string) (last *model.Silence) {
	for _, id := range ids {
		if s, ok := t.opts.Silence(id); ok && (last == nil || s.EndsAt > last.EndsAt) {
			last = s
		}
	}
	return last
}

func silencedText(s *model.Silence) string { return "Silenced by " + cmp.Or(s.CreatedBy, "somebody") }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
