package partner

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

func TestLargeStateTakesSeveralReports(t *testing.T) {
	partnerState := new(state)
	add := func(i int) model.DeliveryKey {
		e := &model.Entry{Key: model.DeliveryKey{Group: fmt.Sprintf("%0100d", i)}, OwnRev: 1}
		partnerState.bucketOf(e.Key.Group).addEntry("", e)
		return e.Key
	}
	for i := range 10_000 {
		add(i)
	}
	r := &replica{}
	fetch := func(cluster model.ClusterID) int {
		report := &Report{Cluster: cluster}
		report.Buckets, report.More = partnerState.differing(r.state.sums(), 7)
		r = r.withReport(report, time.Now())
		return len(report.Buckets)
	}
	reports := 0
	for ; !r.complete && reports < bucketCount; reports++ {
		fetch("us")
	}
	if reports < 2 || !reflect.DeepEqual(&r.state, partnerState) {
		t.Fatalf("after %d reports: want a complete copy of the state that took at least 2 reports", reports)
	}
	key := add(10_000)
	if n := fetch("us"); n != 1 || r.state.find(key) == nil {
		t.Errorf("%d buckets were sent for one change; the entry is %v; want 1 bucket with the new entry", n, r.state.find(key))
	}
	fetch("another")
	if r.state.find(key) != nil {
		t.Error("the old state was kept after the partner's cluster ID changed")
	}
}

func TestFetchRejectsInvalidResponses(t *testing.T) {
	for status, want := range map[int]string{200: "not a Tocsin report", 403: "partner role", 404: "404", 503: "quorum"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, `{"a":"secret"}`, status) }))
		_, err := fetch(t.Context(), &Config{Client: server.Client()}, server.URL, nil)
		server.Close()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("status %d: error = %v, want it to contain %q and not the response body", status, err, want)
		}
	}
}
