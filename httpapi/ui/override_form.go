package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// overrideForm holds the data for override.html.
type overrideForm struct {
	Rotation oncall.Rotation
	// Now is the current time in the rotation's time zone.
	Now time.Time
	// These hold the input. From and Until are in the rotation's time zone.
	Member, From, Until, Comment, Name string
	// Shift is the start of the later shift that the form was opened for, or empty.
	Shift string
	// Problems says what is wrong with the input, by field name.
	Problems map[string]string
}

// readOverrideForm fills in the form from query parameters or posted values. It returns
// model.ErrNotFound for an unknown rotation.
func (u *UI) readOverrideForm(c echo.Context) (*overrideForm, error) {
	r, err := u.svc.Rotations.Get(c.FormValue("rotation"))
	if err != nil {
		return nil, err
	}
	now := u.now().In(r.Config.Location)
	return &overrideForm{
		Rotation: r, Now: now, Problems: make(map[string]string),
		Member: c.FormValue("member"), From: cmp.Or(c.FormValue("from"), now.Format(wallLayout)), Until: c.FormValue("until"),
		Shift: c.FormValue("shift"), Comment: strings.TrimSpace(c.FormValue("comment")), Name: strings.TrimSpace(c.FormValue("name")),
	}, nil
}

// period returns the start and the end that the fields mean at the given time. A start without a date is within
// the chosen shift.
func (f *overrideForm) period(now time.Time) (from, until model.Millis) {
	zone := f.Now.Location()
	from = f.parseTime("from", f.From, model.MaxTime(parseMillis(f.Shift).Time(), now).In(zone), now, walltime.Start)
	zone = walltime.ZoneOf(f.From, zone, now) // a zone that the start names also applies to the end
	return from, f.parseTime("until", f.Until, model.MaxTime(from.Time(), now).In(zone), now, walltime.End)
}

// Preview returns lines that say what saving the form would do, or nil if its times are invalid.
func (f overrideForm) Preview() []string {
	f.Problems = make(map[string]string) // the form shows them only once it is sent
	start, end := f.period(f.Now)
	from := model.MaxTime(start.Time(), f.Now).In(f.Now.Location())
	until := end.Time().In(f.Now.Location())
	if len(f.Problems) > 0 || !until.After(from) {
		return nil
	}
	var members []string
	for i, at := 0, from; i < maxShifts && at.Before(until); i++ {
		shift := rotation.At(f.Rotation.Config, f.Rotation.Overrides, at)
		members = wording.AppendNew(members, shift.Member)
		at = shift.Until
	}
	length := walltime.FormatLength(until.Sub(from))
	return []string{
		"For " + length + ", instead of " + clip(strings.Join(members, ", ")),
		"From " + shiftTime(from),
		"until " + shiftTime(until),
	}
}

// parseTime parses the text of a field, and records a problem if it is invalid. A date with a time that the
// clocks show twice means the first one, as it does for a handover.
func (f *overrideForm) parseTime(field, text string, from, now time.Time, parse walltime.Parser) model.Millis {
	wall, err := time.Parse(wallLayout, strings.Replace(text, "T", " ", 1))
	if err != nil {
		t, err := parseMoment(text, from, now, parse)
		if err != nil {
			f.Problems[field] = problemText(err)
		}
		return model.MillisOf(t)
	}
	zone := f.Rotation.Config.Location
	if from.Location().String() != zone.String() { // the link of a shift fills in the end in the rotation's zone
		f.Problems[field] = "The start names a time zone, so add one here too: " + from.Location().String() + " or " + zone.String() + "."
	}
	t := rotation.FirstInstant(wall, zone).In(zone)
	if t.Format(wallLayout) != wall.Format(wallLayout) {
		f.Problems[field] = "The clocks in " + zone.String() + " skip this time. The next valid time is " + shiftTime(t) + "."
	}
	return model.MillisOf(t)
}

func (f *overrideForm) frame(status int, t *toast) frame {
	return frame{Title: "New override", Tab: "On call", Status: status, Toast: t, Body: f}
}

func (u *UI) getOverride(c echo.Context) error {
	f, err := u.readOverrideForm(c)
	if err != nil {
		return u.showOnCallError(c, err)
	}
	if _, err := access.Caller(c.Request().Context()).AuthorizeRotation(f.Rotation.Name); err != nil {
		return u.refuseOverrideForm(c, http.StatusForbidden, err)
	}
	if err := f.Rotation.CheckRoom(f.Now); err != nil {
		return u.refuseOverrideForm(c, http.StatusConflict, err)
	}
	return u.show(c, "override", f.frame(0, nil))
}

// refuseOverrideForm says why no override can be added, in place of the form.
func (u *UI) refuseOverrideForm(c echo.Context, status int, err error) error {
	b := commentBody{Back: "on-call", Lead: sentence(err.Error())}
	return u.show(c, "comment", frame{Status: status, Title: "New override", Tab: "On call", Body: b})
}

// postOverride adds an override. On failure, the form keeps its input.
func (u *UI) postOverride(c echo.Context) error {
	f, err := u.readOverrideForm(c)
	if err != nil {
		return u.showOnCallError(c, err)
	}
	ctx := c.Request().Context()
	from, until := f.period(f.Now)
	o := model.Override{
		Rotation: f.Rotation.Name, Member: f.Member, From: from, Until: until,
		By: cmp.Or(access.SignedIn(access.Actor(ctx)), f.Name), Comment: f.Comment,
	}
	if f.Member == "" {
		f.Problems["member"] = "Choose a member."
	}
	if len(f.Problems) > 0 {
		return u.show(c, "override", f.frame(http.StatusBadRequest, nil))
	}
	var invalid *oncall.OverrideFieldError
	o.ID = submissionOf(c).recordID()
	isSame := func(saved *model.Override) bool {
		// A time such as "12h" depends on when the form is read. A start in the past is saved as the present, and
		// an early end replaces Until.
		from, until := f.period(saved.At.Time())
		isClose := func(a, b model.Millis) bool { return a.Time().Sub(b.Time()).Abs() < time.Minute }
		return saved.Member == o.Member && saved.Comment == o.Comment && (isClose(saved.Until, until) || saved.EndedBy != "") &&
			(isClose(saved.From, from) || max(saved.From, from) <= model.MillisOf(f.Now))
	}
	r, err := saveFormOnce(c, func() *model.Override { return u.svc.Rotations.FindOverride(o.ID) }, isSame, func() (*model.Override, error) {
		return u.svc.Rotations.AddOverride(ctx, access.Caller(ctx), o)
	}, u.overrideResult)
	switch {
	case err == nil:
		return u.finish(c, r)
	case errors.As(err, &invalid):
		f.Problems[invalid.Field] = sentence(invalid.Error())
		return u.show(c, "override", f.frame(http.StatusBadRequest, nil))
	case errors.Is(err, model.ErrNotFound):
		return u.showOnCallError(c, err)
	default:
		status, text := u.describeError(err)
		return u.show(c, "override", f.frame(status, &toast{Text: text}))
	}
}

func (u *UI) endOverride(c echo.Context) error {
	ctx := c.Request().Context()
	id := c.QueryParam("id")
	r, err := saveOnce(func() *model.Override {
		if o := u.svc.Rotations.FindOverride(id); o != nil && o.EndedBy != "" {
			return o
		}
		return nil
	}, func() (*model.Override, error) {
		return u.svc.Rotations.EndOverride(ctx, access.Caller(ctx), id)
	}, u.overrideResult)
	if err != nil {
		return u.showOnCallError(c, err)
	}
	return u.finish(c, r)
}

// overrideResult confirms that an override was added or ended, as saved shows.
func (u *UI) overrideResult(saved *model.Override) result {
	return result{describe: func() (string, toast) {
		o := cmp.Or(u.svc.Rotations.FindOverride(saved.ID), saved)
		r, err := u.svc.Rotations.Get(o.Rotation)
		if err != nil { // the rotation has left the configuration
			return "on-call", toast{Text: "Override ended."}
		}
		t := describeOverride(r, o, u.now())
		if u.svc.Rotations.IsPending(o.ID) {
			t.Text += " Until the quorum returns, unreachable nodes may notify the previous member."
		}
		return "on-call", t
	}}
}

// describeOverride says who is on call at the start of o, or now if that has passed.
func describeOverride(r oncall.Rotation, o *model.Override, now time.Time) toast {
	format := func(t model.Millis) string { return shiftTime(t.Time().In(r.Config.Location)) }
	at, when := now, "now"
	if o.From.Time().After(now) {
		at, when = o.From.Time(), "on "+format(o.From)
	}
	shift := rotation.At(r.Config, r.Overrides, at)
	onCall := fmt.Sprintf("%s is on call for %s", clip(shift.Member), clip(r.Name))
	undo := buildURL("override-end", "id", o.ID)
	switch {
	case o.EndedBy != "" && o.Until < o.From:
		return toast{Text: "Override canceled. " + onCall + " " + when + "."}
	case o.IsOver(model.MillisOf(now)):
		return toast{Text: "Override ended. " + onCall + " " + when + "."}
	case shift.Override == nil || shift.Override.ID != o.ID || shift.Until.Before(o.Until.Time()):
		return toast{
			Text: "A later change takes precedence over this override. " + onCall + " " + when + ", until " + shiftTime(shift.Until) + ".",
			Undo: undo,
		}
	default:
		length := walltime.FormatLength(o.Until.Time().Sub(o.From.Time()))
		return toast{Text: fmt.Sprintf("%s from %s until %s (%s).", onCall, format(o.From), format(o.Until), length), Undo: undo}
	}
}

// showOnCallError responds with the On call view and the reason for a failure.
func (u *UI) showOnCallError(c echo.Context, err error) error {
	f := u.onCallFrame(c.Request().Context())
	f.Status, f.Toast = http.StatusNotFound, &toast{Text: "This rotation or override no longer exists."}
	if !errors.Is(err, model.ErrNotFound) {
		f.Status, f.Toast.Text = u.describeError(err)
	}
	return u.show(c, "on-call", f)
}
