package ui

import (
	"context"
	"slices"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/model"
)

// Limits of a rotation in the On call view.
const (
	// A shift is listed if it begins within scheduleLength, and is among the first maxShifts.
	scheduleLength = 6 * 7 * 24 * time.Hour
	maxShifts      = 60
	// openShifts is the number of shifts that are visible before the list is expanded.
	openShifts = 8
)

// rotationSchedule holds the data of one rotation for on-call.html. Its times are in Zone, not in
// the browser's time zone, so that people who agree on a swap read the same times.
type rotationSchedule struct {
	Name, Zone    string
	Shifts, Later []shiftRow
	Overrides     []overrideRow
	// MayOverride is set if the caller may add and end overrides of the rotation.
	MayOverride bool
	// AddURL leads to the override form. It is empty unless MayOverride is set and the rotation has room.
	AddURL string
}

type shiftRow struct {
	rotation.Shift
	Current bool
	// URL leads to the override form, filled in with the shift. It is empty if AddURL is.
	URL string
}

type overrideRow struct {
	ID, Member, By, Comment string
	From, Until             time.Time
	// Ignored is set if the member has left the rotation, and Pending if the override has not been
	// replicated.
	Begun, Ignored, Pending bool
}

// shiftTime formats t in its own time zone. The abbreviation of the zone distinguishes summer time.
func shiftTime(t time.Time) string { return t.Format("Mon Jan 2 15:04 MST") }

func (u *UI) getOnCall(c echo.Context) error {
	f := u.onCallFrame(c.Request().Context())
	f.Live = true
	return u.show(c, "on-call", f)
}

func (u *UI) onCallFrame(ctx context.Context) frame {
	caller, canWrite := callerAt(ctx, onCallPolicy)
	var all []rotationSchedule
	for _, r := range u.svc.Rotations.List() {
		all = append(all, u.newSchedule(r, canWrite && caller.MayOverride(r.Name)))
	}
	return frame{Title: "On call", Tab: "On call", Body: all}
}

func (u *UI) newSchedule(r oncall.Rotation, mayOverride bool) rotationSchedule {
	now, zone := u.now(), r.Config.Location
	s := rotationSchedule{Name: r.Name, Zone: zone.String(), MayOverride: mayOverride}
	if mayOverride && r.CheckRoom(now) == nil {
		s.AddURL = buildURL("override", "rotation", r.Name)
	}
	var rows []shiftRow
	for shift := range rotation.Shifts(r.Config, r.Overrides, now) {
		if len(rows) == maxShifts || shift.From.Sub(now) > scheduleLength {
			break
		}
		row := shiftRow{Shift: shift, Current: len(rows) == 0}
		if s.AddURL != "" {
			row.URL = coverURL(r.Name, row)
		}
		rows = append(rows, row)
	}
	n := min(len(rows), openShifts)
	s.Shifts, s.Later = rows[:n], rows[n:]
	for _, o := range r.Unended(now) {
		s.Overrides = append(s.Overrides, overrideRow{
			ID: o.ID, Member: o.Member, By: o.By, Comment: o.Comment, From: o.From.Time().In(zone), Until: o.Until.Time().In(zone),
			Begun: o.From <= model.MillisOf(now), Ignored: !slices.Contains(r.Config.Members, o.Member), Pending: u.svc.Rotations.IsPending(o.ID),
		})
	}
	return s
}

// coverURL returns the URL of the override form for what remains of a shift.
func coverURL(name string, s shiftRow) string {
	// The form has no seconds. Round up, so that the override leaves no gap at the end.
	params := []string{"rotation", name, "until", s.Until.Add(time.Minute - 1).Format(wallLayout)}
	if !s.Current {
		params = append(params, "from", s.From.Format(wallLayout), "shift", formatMillis(model.MillisOf(s.From)))
	}
	return buildURL("override", params...)
}
