package doctor_test

import (
	"slices"
	"strings"
	"testing"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// wantOneCheck expects exactly one check with the given name. want is "RESULT: part of the finding".
func wantOneCheck(t *testing.T, facts *doctor.Facts, name, want string) {
	t.Helper()
	got := slices.DeleteFunc(doctor.Diagnose([]doctor.Response{{Facts: facts}}), func(c doctor.Check) bool { return c.Name != name })
	result, text, _ := strings.Cut(want, ": ")
	if len(got) != 1 || string(got[0].Result) != result || !strings.Contains(got[0].Finding, text) {
		t.Errorf("got %+v, want %s", got, want)
	}
}

func TestForwardTargets(t *testing.T) {
	for want, target := range map[string]doctor.Forward{
		"ok: accept alerts":            {Status: 200, Ahead: 1},
		"warn: 10s off":                {Status: 200, Ahead: 10},
		"fail: 7m30s off":              {Status: 200, Ahead: -450},
		"fail: rejects the token":      {Status: 403, Error: "403"},
		"fail: has no /api/v2/alerts":  {Status: 404, Error: "404"},
		"fail: does not accept alerts": {Error: "timeout"},
	} {
		target.Valid = 900
		wantOneCheck(t, &doctor.Facts{Forwards: []doctor.Forward{target}}, doctor.CheckForwards, want)
	}
}

func TestPartner(t *testing.T) {
	for want, change := range map[string]func(*doctor.Partner){
		"ok: is connected":       func(*doctor.Partner) {},
		"fail: is unreachable":   func(p *doctor.Partner) { p.Error = "timeout" },
		"fail: has no partner":   func(p *doctor.Partner) { p.Mutual = false },
		"warn: different routes": func(p *doctor.Partner) { p.SameRoutes = false },
		"warn: in both":          func(p *doctor.Partner) { p.HomeInBoth = "{}" },
		"warn: in neither":       func(p *doctor.Partner) { p.HomeInNeither = "{}" },
		"warn: 1m0s off":         func(p *doctor.Partner) { p.ClockAhead = -60 },
	} {
		p := &doctor.Partner{PartnerStatus: model.PartnerStatus{LastContact: model.AtMillis(1)}, Mutual: true, SameRoutes: true}
		change(p)
		wantOneCheck(t, &doctor.Facts{Partner: p}, doctor.CheckPartner, want)
	}
}
