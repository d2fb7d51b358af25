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

func TestLargeStateComesInPages(t *testing.T) {
	theirs := new(state)
	add := func(i int) model.DeliveryKey {
		e := &model.Entry{Key: model.DeliveryKey{Group: fmt.Sprintf("%0100d", i)}, OwnRev: 1}
		theirs.bucketOf(e.Key.Group).addEntry(model.OverlayMark{}, e)
		return e.Key
	}
	for i := range 10_000 {
		add(i)
	}
	r := &replica{}
	fetch := func(cluster model.ClusterID) int {
		report := &Report{Cluster: cluster}
		report.Buckets, report.More = theirs.differing(r.state.sums(), 7)
		r = r.with(report, time.Now())
		return len(report.Buckets)
	}
	pages := 0
	for ; !r.complete && pages < bucketCount; pages++ {
		fetch("us")
	}
	if pages < 2 || !reflect.DeepEqual(&r.state, theirs) {
		t.Fatalf("the state is incomplete after %d pages", pages)
	}
	key := add(10_000)
	if n := fetch("us"); n != 1 || r.state.find(key) == nil {
		t.Errorf("%d buckets were sent for one change; the entry is %v", n, r.state.find(key))
	}
	if fetch("another"); r.complete || r.state.find(key) != nil {
		t.Error("the state of one cluster counts for another")
	}
}

func TestFetchRejectsInvalidResponses(t *testing.T) {
	for status, want := range map[int]string{200: "not a Tocsin report", 403: "partner role", 404: "404", 503: "quorum"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, `{"a":"secret"}`, status) }))
		_, err := fetch(t.Context(), server.Client(), server.URL, nil)
		server.Close()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%d: %v", status, err)
		}
	}
}
