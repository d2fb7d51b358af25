package cli_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// TestDeliveriesOfAnAlert: rows are chosen by the labels of their groups, over as
// many pages as it takes; what cannot be found that way is said.
func TestDeliveriesOfAnAlert(t *testing.T) {
	var groups []string
	n := newNode(t, nil)
	n.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v2/receivers" {
			fmt.Fprint(w, `[{"name":"day"},{"name":"night"}]`)
			return
		}
		if r.URL.Path == "/api/v2/alerts/groups" {
			if filter := r.URL.Query()["filter"]; len(filter) == 1 && filter[0] == `alertname="Now"` {
				fmt.Fprint(w, `[{"labels":{"team":"web","zone":"a b"},"receiver":{"name":"day"}},{"labels":{},"receiver":{"name":"night"}}]`)
				return
			}
			fmt.Fprint(w, `[]`)
			return
		}
		before := len(groups)
		if text := r.URL.Query().Get("before"); text != "" {
			before, _ = strconv.Atoi(text)
			before--
		}
		type row struct {
			Seq      int    `json:"seq"`
			Receiver string `json:"receiver"`
			Group    string `json:"group"`
		}
		limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
		rows := []row{}
		for i := before; i > 0 && len(rows) < limit; i-- {
			if of := r.URL.Query().Get("receiver"); of == "" || of == "day" {
				rows = append(rows, row{i, "day", groups[i-1]})
			} else if of == "gone" && i == 1 && r.URL.Query().Get("outcome") == "" { // not in the configuration any more
				rows = append(rows, row{i, "gone", groups[0]})
			}
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"deliveries": rows})
	})
	groups = []string{
		`{}/{team="x:{alertname=\"A\"}"}:{alertname="A", path="C:\\x"}`,
		`{}/{team="x:{alertname=\"A\"}"}:{alertname="B", "a name"="x:{alertname=\"A\"}"}#2`,
		`{}:{}`,
		`{}/{team="web"}:{team="web", zone="a b"}`,
		`{}/{team="web"}:{team="web"}`,
	}
	for len(groups) < 1500 {
		groups = append(groups, `{}:{alertname="C"}`)
	}
	const lacks = "Notifications are per group, and groups without the label alertname may have had this alert: 3 of their notifications are not shown. " +
		"Ask for their group: `tocsin deliveries team=web`, `tocsin deliveries team=web 'zone=\"a b\"'`\n"
	for _, c := range []struct {
		args []string
		rows int
		says string
	}{
		{[]string{"A"}, 1, lacks},
		{[]string{"A", "-n", "1"}, 1, lacks},
		{[]string{"Now"}, 1, "groups without the label alertname may have had this alert: 2 of their notifications are not shown. " +
			"Ask for their group: `tocsin deliveries team=web`, `tocsin deliveries --group '{}:{}'`\n"},
		{[]string{"team=web", `zone="a b"`}, 1, "without the label team, zone may"},
		{[]string{"alertname=A", `path=~".*x"`}, 1, "without the label alertname, path may"},
		{[]string{`"a name"=~"x.*"`}, 1, "without the label a name may"},
		{[]string{"alertname=~A|B"}, 2, lacks},
		{[]string{"C", "-n", "1200"}, -1, "--limit"},
		{[]string{"C", "-n", "7"}, 7, ""},
		{[]string{"D"}, 0, lacks},
		{[]string{"D", "instance=db1"}, 0, "without the label alertname, instance may have had this alert: 3 of"},
		{[]string{"-r", "night"}, 0, ""},
		{[]string{"-r", "nobody"}, -1, `no receiver is called "nobody", in the configuration or in the history: there are day, night`},
		{[]string{"-r", "gone"}, 1, ""},
		{[]string{"-r", "gone", "--outcome", "failed"}, 0, ""},
		{[]string{"-r", "gone", "--before", "1"}, 0, ""},
		{[]string{"-r", "gone", "D"}, 0, ""}, // its group has an alertname, and another one
		{[]string{"a=~("}, -1, "matcher"},
	} {
		got := n.run(append([]string{"deliveries", "-o", "json"}, c.args...)...)
		var rows []map[string]any
		if c.rows >= 0 {
			if err := json.Unmarshal([]byte(got.out), &rows); err != nil || got.code != 0 || len(rows) != c.rows {
				t.Errorf("%v: %d rows, want %d: %v %s", c.args, len(rows), c.rows, err, got.err)
			}
		} else if got.code == 0 {
			t.Errorf("%v is taken", c.args)
		}
		if !strings.Contains(got.err, c.says) || c.says == "" && got.err != "" {
			t.Errorf("%v says %q, want %q", c.args, got.err, c.says)
		}
	}
}
