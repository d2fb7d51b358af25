package admin

import (
	"cmp"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/policy/rotation"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// listedShifts is the number of shifts that are listed for each rotation.
const listedShifts = 8

func (a *API) getRotations(c echo.Context) error {
	selected := a.svc.Rotations.List()
	if c.QueryParams().Has("name") {
		r, err := a.svc.Rotations.Get(c.QueryParam("name"))
		if err != nil {
			return err
		}
		selected = []oncall.Rotation{r}
	}
	rotations := []apitypes.Rotation{}
	for _, r := range selected {
		rotations = append(rotations, a.newRotation(r))
	}
	return reply(c, http.StatusOK, struct {
		Rotations []apitypes.Rotation `json:"rotations"`
	}{rotations})
}

func (a *API) addOverride(c echo.Context) error {
	var req apitypes.CreateOverrideRequest
	if err := readBody(c, &req); err != nil {
		return err
	}
	if req.Until.IsZero() {
		return badRequest("the override has no end", "set until")
	}
	ctx := c.Request().Context()
	o, err := a.svc.Rotations.AddOverride(ctx, access.Caller(ctx), model.Override{
		Rotation: req.Rotation, Member: req.Member, From: model.MillisOf(req.From.Time), Until: model.MillisOf(req.Until.Time),
		By: cmp.Or(req.By, access.SignedIn(access.Actor(ctx))), Comment: req.Comment,
	})
	if err != nil {
		return err
	}
	return reply(c, http.StatusCreated, a.newOverride(o))
}

func (a *API) endOverride(c echo.Context) error {
	ctx := c.Request().Context()
	o, err := a.svc.Rotations.EndOverride(ctx, access.Caller(ctx), c.Param("id"))
	if err != nil {
		return err
	}
	return reply(c, http.StatusOK, a.newOverride(o))
}

func (a *API) newRotation(r oncall.Rotation) apitypes.Rotation {
	now := a.now()
	out := apitypes.Rotation{Name: r.Name, Members: r.Config.Members, Zone: r.Config.Location.String(), Overrides: []apitypes.Override{}}
	for s := range rotation.Shifts(r.Config, r.Overrides, now) {
		shift := apitypes.Shift{Member: s.Member, From: model.At(s.From), Until: model.At(s.Until), InsteadOf: s.InsteadOf}
		if s.Override != nil {
			shift.Override = s.Override.ID
		}
		out.Shifts = append(out.Shifts, shift)
		if len(out.Shifts) == listedShifts {
			break
		}
	}
	for _, o := range r.Unended(now) {
		out.Overrides = append(out.Overrides, a.newOverride(o))
	}
	return out
}

func (a *API) newOverride(o *model.Override) apitypes.Override {
	return apitypes.Override{
		ID: o.ID, Rotation: o.Rotation, Member: o.Member, From: model.AtMillis(o.From), Until: model.AtMillis(o.Until),
		By: o.By, Comment: o.Comment, Pending: a.svc.Rotations.IsPending(o.ID),
	}
}
