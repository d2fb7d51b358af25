package cli_test

import (
	"strings"
	"testing"
	"time"
)

// Every command that takes a time accepts the same forms and --zone, and prints the zone.
func TestTimeFlags(t *testing.T) {
	t.Setenv("TZ", "Asia/Tokyo")
	for _, command := range []string{
		"silence add a=b -c x --start", "alert add a=b --start", "audit list --since", "deliveries --since", "report --since",
	} {
		for zoneFlag, zone := range map[string]*time.Location{"": time.FixedZone("JST", 9*3600), "--zone=Asia/Kolkata": time.FixedZone("IST", 5*3600+1800)} {
			later := time.Now().Add(5 * time.Hour).In(zone) // a silence that has begun shows no start
			clock, want := later.Format("15:04"), later.Format("15:04:00 MST")
			for _, form := range []string{clock, "Fri " + clock, "2126-11-20 " + clock} {
				n := newFakeNode(t, map[string]response{
					"POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, "GET /api/v2/silence/abc": {code: 500},
					"GET /api/v2/alerts": {body: "[]"}, "POST /api/v2/alerts": {}, effectRoute: {body: "{}"},
					"GET /api/tocsin/v1/audit": {code: 500}, "GET /api/tocsin/v1/deliveries": {code: 500}, "GET /api/tocsin/v1/report": {code: 500},
				})
				args := append(append(strings.Fields(command), form), strings.Fields(zoneFlag)...)
				if got := n.run(args...); !strings.Contains(got.err, want) || len(n.requests) == 0 {
					t.Errorf("%q: got %+v, want a request, and %s in the output", args, got, want)
				}
			}
		}
	}
}

func TestRecurringSilenceStoresTheMachinesZone(t *testing.T) {
	t.Setenv("TZ", "Asia/Tokyo")
	n := newFakeNode(t, map[string]response{
		"POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, "GET /api/v2/silence/abc": {code: 500}, effectRoute: {body: "{}"},
	})
	if got := n.run("silence", "add", "a=b", "-c", "x", "--every", "day 22:00"); got.code != 0 || !strings.Contains(n.requests[0].body, `"tocsin_zone":"Asia/Tokyo"`) {
		t.Errorf("got %+v after %+v, want the zone's name in the request", got, n.requests)
	}
}
