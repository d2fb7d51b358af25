package app_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// The retries of all nodes share one entry of the history, and its readers still count each of them.
func TestRetriesAreSummedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		n := tc.nodes[0]
		expect := func(path, want string) {
			t.Helper()
			if got := n.mustDo(t, http.MethodGet, path, ""); !strings.Contains(got, want) {
				t.Errorf("%s lacks %q:\n%s", path, want, got)
			}
		}
		const why = "/api/tocsin/v1/why?filter=pod%3D0"
		for i, code := range []int{503, 404, 502} {
			tc.receiver.RespondWith(code)
			tc.post(fmt.Sprintf(`{"alertname":"Down","severity":"critical","pod":"%d"}`, i), time.Now().Add(time.Hour))
			time.Sleep(time.Minute)
			expect(why, fmt.Sprint(" ", code))
		}
		tc.receiver.RespondWith(0)
		time.Sleep(time.Minute)
		failed, err := n.Machine().History(model.HistoryQuery{Outcome: model.OutcomeFailed})
		if err != nil || len(failed) != 2 {
			t.Fatalf("the history has %d failures (error: %v), want the first attempt and its retries", len(failed), err)
		}
		peers := n.Cluster().Status().Peers
		first, last := model.SenderName(peers, failed[1].Node), model.SenderName(peers, failed[0].Node)
		expect(why, fmt.Sprintf("failed %d times across the nodes, first on %s, last on %s", len(tc.receiver.Arrivals())-1, first, last))
		expect("/api/tocsin/v1/why?filter=pod%3D1", `"note":"last error: unexpected status code 502`)
		expect("/api/tocsin/v1/why?filter=pod%3D1", "times across the nodes, last on "+last+", at first for earlier alerts")
		expect("/api/tocsin/v1/report", "failed for 3 min, last on "+last)
		expect("/history?hours=240", "This period may be incomplete")
	})
}
