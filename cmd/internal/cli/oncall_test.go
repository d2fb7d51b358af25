package cli_test

import (
	"strings"
	"testing"
)

const (
	overrideJSON = `{"id":"7f3a91c2e0","rotation":"ops","member":"bob","from":"2026-11-20T08:00:00.000Z","until":"2026-11-20T20:00:00.000Z","by":"ann","comment":"dentist","pending":true}`
	// In rotationsJSON, bob's own turn follows the override.
	rotationsJSON = `{"rotations":[{"name":"ops","members":["ann","bob"],"zone":"Europe/Berlin","overrides":[` + overrideJSON + `],"shifts":[
 {"member":"bob","from":"2026-11-20T08:00:00.000Z","until":"2026-11-20T20:00:00.000Z","override":"7f3a91c2e0","instead_of":"ann"},
 {"member":"bob","from":"2026-11-20T20:00:00.000Z","until":"2026-11-27T20:00:00.000Z"},
 {"member":"ann","from":"2026-11-27T20:00:00.000Z","until":"2026-12-04T20:00:00.000Z"}]}]}`
)

func TestOnCall(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/rotations":         {body: rotationsJSON},
		"POST /api/tocsin/v1/overrides":        {code: 201, body: overrideJSON},
		"DELETE /api/tocsin/v1/overrides/7f3a": {body: overrideJSON},
	})
	got := n.run("oncall", "override", "ops", "bob", "--start", "2026-11-20T09:00:00+01:00", "-d", "12h", "-a", "ann", "-c", "dentist")
	if got.code != 0 || got.out != "7f3a91c2e0\n" || !strings.Contains(got.err, "On call now: bob (for ann).") || !strings.Contains(got.err, "no quorum") {
		t.Fatalf("got %+v, want the ID on stdout, and the member on call and a warning on stderr", got)
	}
	assertJSON(t, n.requests[0].body, `{"rotation":"ops","member":"bob","from":"2026-11-20T08:00:00.000Z","until":"2026-11-20T20:00:00.000Z","by":"ann","comment":"dentist"}`)

	for line, want := range map[string]string{
		"oncall --utc":            "ops bob (for ann) Fri 2026-11-27 20:00 UTC ann",
		"oncall ops --utc":        "7f3a91c2e0 (not replicated) bob Fri 2026-11-20 08:00 UTC",
		"oncall ops -o json":      `"instead_of": "ann"`,
		"oncall end 7f3a -o json": `"id": "7f3a91c2e0"`,
	} {
		if got := n.run(strings.Fields(line)...); got.code != 0 || !strings.Contains(strings.Join(strings.Fields(got.out), " "), want) {
			t.Errorf("%s: got %+v, want %q", line, got, want)
		}
	}
	for _, line := range []string{"oncall a b", "oncall end", "oncall override ops -d 1h", "oncall override ops bob", "oncall override ops bob --end 2000-01-01T00:00:00Z"} {
		if got := n.run(strings.Fields(line)...); got.code != 2 {
			t.Errorf("%s: got %+v, want a usage error", line, got)
		}
	}
}

func TestOverrideTimesAreInTheRotationsZone(t *testing.T) {
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/rotations":  {body: rotationsJSON},
		"POST /api/tocsin/v1/overrides": {code: 201, body: overrideJSON},
	})
	if got := n.run("oncall", "override", "ops", "bob", "--start", "2026-11-20 09:00", "--end", "2026-11-20 21:00", "-a", "ann"); got.code != 0 {
		t.Fatalf("got %+v, want success", got)
	}
	assertJSON(t, n.requests[1].body, `{"rotation":"ops","member":"bob","from":"2026-11-20T08:00:00.000Z","until":"2026-11-20T20:00:00.000Z","by":"ann"}`)
}
