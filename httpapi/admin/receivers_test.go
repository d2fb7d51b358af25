package admin_test

import (
	"errors"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

const twoRoutes = `
route:
  receiver: shop
  routes:
  - receiver: quiet
    matchers: [severity = info]
  - receiver: shop
    matchers: [team = db]
receivers:
- name: shop
- name: quiet
`

func TestReceivers(t *testing.T) {
	n := newNode(t)
	n.expect(t, "GET", "/receivers", "", 200, `{"receivers":[]}`)
	tree, err := config.Routes(&model.ConfigVersion{YAML: []byte(twoRoutes)})
	if err != nil {
		t.Fatal(err)
	}
	n.fake.running = dispatcher.RunningConfig{Routes: tree, Integrations: map[string][]string{"shop": {"slack/1"}}}
	n.expect(t, "GET", "/receivers", "", 200, `{"receivers":[`+
		`{"name":"shop","integrations":["slack[0]"],"routes":["{}","{}/{team=\"db\"}"]},`+
		`{"name":"quiet","integrations":[],"routes":["{}/{severity=\"info\"}"]}]}`)
}

func TestReceiverTest(t *testing.T) {
	n := newNode(t)
	n.fake.testResults = []dispatcher.TestResult{
		{Integration: "slack/1", Result: notify.Result{Status: 200, Took: 64 * time.Millisecond}},
		{Integration: "email/2", Result: notify.Result{Err: errors.New("no such mailbox")}},
	}
	n.expect(t, "POST", "/receivers/shop/test", "", 200,
		`{"results":[{"integration":"slack[0]","ok":true,"status":200,"took_ms":64},{"integration":"email[0]","ok":false,"took_ms":0,"error":"no such mailbox"}]}`)
	if n.fake.testRequest.Receiver != "shop" || n.fake.testRequest.Resolved {
		t.Errorf("test request = %+v, want a firing test of receiver shop", n.fake.testRequest)
	}
	n.do("POST", "/receivers/a%2Fb/test", `{"resolved":true}`)
	if n.fake.testRequest.Receiver != "a/b" || !n.fake.testRequest.Resolved {
		t.Errorf("test request = %+v, want a resolved test of receiver a/b", n.fake.testRequest)
	}
	n.fake.err = dispatcher.ErrNoReceiver
	n.expect(t, "POST", "/receivers/nope/test", "", 404, "{\"error\":\"no route leads to a receiver of that name\",\"hint\":\"`tocsin receiver list` shows them\"}")
	n.fake.err = dispatcher.ErrTestInProgress
	if w := n.do("POST", "/receivers/shop/test", ""); w.Code != 409 {
		t.Errorf("during another test: got %d %s, want 409", w.Code, w.Body)
	}
}

func TestReport(t *testing.T) {
	n := newNode(t)
	const none = `{"runs":0,"entries":[]}`
	n.expect(t, "GET", "/report?zone=Europe/Berlin", "", 200, `{"since":"2026-11-20T14:03:04.567Z","until":"2026-11-21T02:03:04.567Z","groups":0,"notifications":0,`+
		`"incidents":{"total":0,"at_night":0,"acknowledged":0,"escalated":0,"failed":0,"median_ack_ms":0,"slowest_ack_ms":0},`+
		`"firing":`+none+`,"past":`+none+`,"other":`+none+`,"events":[],"noisiest":[],"silences":[]}`)
	for _, query := range []string{"since=2026-11-22T00:00:00Z", "zone=Mars/Olympus"} {
		if w := n.do("GET", "/report?"+query, ""); w.Code != 400 {
			t.Errorf("%s: got %d %s, want 400", query, w.Code, w.Body)
		}
	}
}
