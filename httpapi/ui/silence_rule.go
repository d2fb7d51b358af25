package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/mute"
	"tocsin/fsm/model"
)

// setTimes gives a new silence the times and the rule that its form asks for.
func setTimes(s *model.Silence, q url.Values, now time.Time) error {
	end, err := endOf(q, now)
	switch every := strings.TrimSpace(q.Get("every")); {
	case every != "":
		if _, err := parseDuration(lengthText(q)); err != nil {
			return fmt.Errorf("%w: say how long each window lasts, such as 2h", errForm)
		}
		s.Annotations = []model.Pair{{Name: model.SilenceRepeat, Value: every}, {Name: model.SilenceZone, Value: cmp.Or(strings.TrimSpace(q.Get("tz")), "UTC")}}
	case q.Get("for") == model.UntilResolved:
		end, err = now.Add(mute.MaxUntilResolved), nil
		s.Annotations = []model.Pair{{Name: model.SilenceUntil, Value: model.UntilResolved}}
	}
	s.StartsAt, s.EndsAt = model.Millis(now.UnixMilli()), model.Millis(end.UnixMilli())
	return err
}

// repetition is the part of the form that makes a silence repeat.
type repetition struct {
	Every, Zone string
	// Windows are the first ones, or Problem says why there are none.
	Windows []mute.Window
	Problem string
}

// repetitionOf finds the windows that this form would get.
func repetitionOf(q url.Values, now time.Time) repetition {
	r := repetition{Every: strings.TrimSpace(q.Get("every")), Zone: q.Get("tz")}
	if r.Every == "" {
		return r
	}
	var s model.Silence
	err := setTimes(&s, q, now)
	if err == nil {
		r.Windows, err = mute.FirstWindows(&s, now)
	}
	if err != nil {
		r.Problem = err.Error()
	}
	r.Windows = r.Windows[:min(len(r.Windows), 3)]
	return r
}

// skipWindow leaves out the window that a silence holds.
func (p *Pages) skipWindow(c echo.Context) error {
	s := p.silence(c.QueryParam("id"))
	if s == nil {
		return p.refuse(c, mute.ErrNotFound)
	}
	want, err := mute.Skip(*s, p.opts.Now())
	if err != nil {
		return p.refuse(c, err)
	}
	return p.put(c, want, "done", "skipped", "start", millisText(s.StartsAt), "end", millisText(s.EndsAt))
}

// actionsOf are the buttons of a silence that is not over.
func actionsOf(s *model.Silence) []action {
	extend := func(text, by string) action {
		return action{text, address("silence-extend", "id", s.ID, "by", by), "opt"}
	}
	expire := address("silence-expire", "id", s.ID)
	switch {
	case s.Repeats():
		return []action{{"Skip once", address("silence-skip", "id", s.ID), ""}, extend("+1 h", "1h"), {"End series", expire, ""}}
	case mute.UntilResolved(s):
		return []action{{"Expire", expire, ""}}
	default:
		return []action{extend("+1 h", "1h"), extend("+4 h", "4h"), extend("+1 d", "1d"), {"Expire", expire, ""}}
	}
}
