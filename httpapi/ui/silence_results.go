package ui

import (
	"errors"
	"strings"
	"time"

	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// silenceResult returns the result of an action that has stored a silence. Its toast is t, for as long as that
// version is in effect.
func (u *UI) silenceResult(saved *model.Silence, zone *time.Location, to string, t toast) result {
	return result{describe: func() (string, toast) {
		switch s := u.latestSilence(saved.ID); {
		case s == nil || s.IsOver(model.MillisOf(u.now())):
			return to, toast{Text: "The silence has expired since."}
		case s.ID != saved.ID:
			return to, u.successorToast("The silence has been replaced since.", s, zone)
		case s.UpdatedAt != saved.UpdatedAt:
			return to, toast{Text: "The silence has changed since, and " + u.describeState(s, zone) + "."}
		default:
			return to, t
		}
	}}
}

// formResult confirms that the silence form has saved s.
func (u *UI) formResult(s *model.Silence, zone *time.Location, isEdit bool) result {
	if isEdit {
		return u.silenceResult(s, zone, buildURL("silence", "id", s.ID), toast{Text: "Saved. This silence " + describeActive(s, zone) + "."})
	}
	when := describePeriod(s, zone)
	if silence.IsUntilResolved(s) {
		when = "until resolved, at most " + when
	}
	return u.silenceResult(s, zone, "silences", toast{Text: "Silenced " + when + ".", Undo: buildURL("silence-expire", "id", s.ID)})
}

// expiryResult confirms that the silence with the ID has expired. was is its last version before that, or nil
// if that is unknown. Undo is offered only if the caller may bring that version back.
func (u *UI) expiryResult(caller authz.Caller, id string, was *model.Silence, zone *time.Location) result {
	return result{describe: func() (string, toast) {
		t := toast{Text: "Silence expired."}
		switch s := u.latestSilence(id); {
		case s != nil && !s.IsOver(model.MillisOf(u.now())):
			t = u.successorToast("The silence has been brought back since.", s, zone)
		case s != nil && s.ID == id && was != nil:
			if err := u.svc.Silences.CheckCreate(caller, *was, u.svc.Status().Cluster.Quorum.Held); err == nil {
				t.Undo = timesURL("silence-restore", was)
			} else if errors.Is(err, silence.ErrInvalid) {
				t.Text += " There is no Undo, because you could not create it: " +
					strings.TrimPrefix(err.Error(), silence.ErrInvalid.Error()+": ") + "."
			}
		}
		return "silences", t
	}}
}

// latestSilence returns the silence with the ID, or its last successor, or nil.
func (u *UI) latestSilence(id string) *model.Silence {
	if s := u.findSilence(id); s != nil {
		return silence.Latest(s, u.svc.Silences.Silence)
	}
	return nil
}

// successorToast says, after the given sentence, what a successor does, and links to it.
func (u *UI) successorToast(lead string, s *model.Silence, zone *time.Location) toast {
	return toast{Text: lead + " The new one, for " + clip(s.MatcherText()) + ", " + u.describeState(s, zone) + ".", Successor: s.ID}
}

// describeState says what s does. The text begins with a verb.
func (u *UI) describeState(s *model.Silence, zone *time.Location) string {
	if s.IsOver(model.MillisOf(u.now())) {
		return "has expired"
	}
	return describeActive(s, zone)
}
