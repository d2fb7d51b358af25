package admin_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"testing"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Deliveries are filtered by their groups' labels, and undecidable ones are counted.
func TestDeliveriesByMatcher(t *testing.T) {
	n := newNode(t)
	for i, group := range []string{
		`{}/{team="web"}:{team="web"}`,
		`{}:{team="web"}`,
		`{}/{team="web"}:{team="web", zone="a b"}`,
		`{}:{}`,
		`{}/{team="x:{alertname=\"A\"}"}:{alertname="B", "a name"="x:{alertname=\"A\"}"}#2`,
		`{}/{team="x:{alertname=\"A\"}"}:{alertname="A", path="C:\\x"}`,
	} {
		n.fake.deliveries = append(n.fake.deliveries, model.Delivery{Seq: uint64(6 - i), Key: model.DeliveryKey{Group: group, Receiver: "day"}})
	}
	firing := []dispatcher.GroupView{{Receiver: "day", Labels: alert.NewLabels(map[string]string{"team": "web", "zone": "a b"})}, {Receiver: "night"}}
	const first, second = `{}/{team="web"}:{team="web"}`, ` {}/{team="web"}:{team="web", zone="a b"}`
	for _, c := range []struct {
		filter []string
		firing []dispatcher.GroupView
		want   string
	}{
		{[]string{"alertname=A"}, nil, "[1] {4 [alertname] [" + first + second + "]}"},
		{[]string{"alertname=Now"}, firing, "[4] {3 [alertname] [" + first + " {}:{}]}"},
		{[]string{"team=web", `zone="a b"`}, nil, "[4] {3 [zone team] [" + first + " {}:{}]}"},
		{[]string{"alertname=A", `path=~".*x"`}, nil, "[1] {4 [alertname path] [" + first + second + "]}"},
		{[]string{`"a name"=~"x.*"`}, nil, "[2] {5 [a name] [" + first + second + "]}"},
		{[]string{"alertname=~A|B", "team!=web"}, nil, "[2 1] {1 [alertname] [{}:{}]}"},
		{[]string{"zone!=c"}, nil, "[6 5 4 3 2 1] {0 [] []}"},
	} {
		n.groups = c.firing
		var got apitypes.Deliveries
		if err := json.Unmarshal(n.do("GET", "/deliveries?"+url.Values{"filter": c.filter}.Encode(), "").Body.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		var seqs []uint64
		for _, d := range got.Deliveries {
			seqs = append(seqs, d.Seq)
		}
		if text := fmt.Sprint(seqs, got.Undecided); text != c.want {
			t.Errorf("%q: got %s, want %s", c.filter, text, c.want)
		}
	}
	if w := n.do("GET", "/deliveries?filter=a=~(", ""); w.Code != 400 {
		t.Errorf("invalid filter: got %d, want 400", w.Code)
	}
}
