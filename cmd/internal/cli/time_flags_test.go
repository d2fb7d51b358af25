package cli_test

import (
	"strings"
	"testing"
)

// Every command that takes a time accepts the same forms and --zone, and prints the zone.
func TestTimeFlags(t *testing.T) {
	t.Setenv("TZ", "Asia/Tokyo")
	for _, command := range []string{
		"silence add a=b -c x --start", "alert add a=b --start", "audit list --since", "deliveries --since", "report --since",
	} {
		for _, c := range []struct{ zoneFlag, want string }{{"", "22:00:00 JST"}, {"--zone=Asia/Kolkata", "22:00:00 IST"}} {
			for _, form := range []string{"22:00", "Fri 22:00", "2126-11-20 22:00"} {
				n := newFakeNode(t, map[string]response{
					"POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, "GET /api/v2/silence/abc": {code: 500},
					"GET /api/v2/alerts": {body: "[]"}, "POST /api/v2/alerts": {},
					"GET /api/tocsin/v1/audit": {code: 500}, "GET /api/tocsin/v1/deliveries": {code: 500}, "GET /api/tocsin/v1/report": {code: 500},
				})
				args := append(append(strings.Fields(command), form), strings.Fields(c.zoneFlag)...)
				if got := n.run(args...); !strings.Contains(got.err, c.want) || len(n.requests) == 0 {
					t.Errorf("%q: got %+v, want a request, and %s in the output", args, got, c.want)
				}
			}
		}
	}
}

func TestRecurringSilenceStoresTheMachinesZone(t *testing.T) {
	t.Setenv("TZ", "Asia/Tokyo")
	n := newFakeNode(t, map[string]response{
		"POST /api/v2/silences": {body: `{"silenceID":"abc"}`}, "GET /api/v2/silence/abc": {code: 500}, "GET /api/v2/alerts": {body: "[]"},
	})
	if got := n.run("silence", "add", "a=b", "-c", "x", "--every", "day 22:00"); got.code != 0 || !strings.Contains(n.requests[0].body, `"tocsin_zone":"Asia/Tokyo"`) {
		t.Errorf("got %+v after %+v, want the zone's name in the request", got, n.requests)
	}
}
