package cli_test

import (
	"encoding/json"
	"net/http"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"
)

type logEntry struct {
	Seq      uint64    `json:"seq"`
	At       time.Time `json:"at"`
	Group    string    `json:"group"`
	Degraded bool      `json:"degraded"`
}

// newLogNode serves the entries, newest first, as every kind of list.
func newLogNode(t *testing.T, entries []logEntry) *fakeNode {
	n := newFakeNode(t, nil)
	n.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		before, _ := strconv.ParseUint(r.FormValue("before"), 10, 64)
		limit, _ := strconv.Atoi(r.FormValue("limit"))
		page := []logEntry{}
		for _, e := range entries {
			if len(page) < min(limit, 1000) && (before == 0 || e.Seq != 0 && e.Seq < before) {
				page = append(page, e)
			}
		}
		json.NewEncoder(w).Encode(map[string]any{path.Base(r.URL.Path): page, "versions": page})
	})
	return n
}

// logOf returns stored entries of the given day in January 2026, with numbers down to first.
func logOf(first uint64, count, day int, degraded bool) (all []logEntry) {
	for i := range count {
		all = append(all, logEntry{first + uint64(count-1-i), time.Date(2026, 1, day, 12, 0, 0, 0, time.UTC), `{}/{team="db"}:{alertname="A"}`, degraded})
	}
	return all
}

func wantListing(t *testing.T, n *fakeNode, command string, rows int, notice string) {
	t.Helper()
	got := n.run(append(strings.Fields(command), "-o", "json")...)
	var listed []any
	if err := json.Unmarshal([]byte(got.out), &listed); err != nil || got.code != 0 || len(listed) != rows {
		t.Errorf("%s: %d rows, want %d: %v %s", command, len(listed), rows, err, got.err)
	}
	if !strings.Contains(got.err, notice) || notice == "" && got.err != "" {
		t.Errorf("%s: standard error is %q, want %q", command, got.err, notice)
	}
}

const sinceDay2 = " --since 2026-01-02T00:00:00Z"

func TestListingsAreWholeOrSaySo(t *testing.T) {
	n := newLogNode(t, logOf(1, 2503, 2, false))
	for _, command := range []string{"deliveries", "deliveries team=db", "audit list"} {
		wantListing(t, n, command+sinceDay2, 2503, "")
		wantListing(t, n, command+" -n 1000"+sinceDay2, 1000, "--before 1504")
		wantListing(t, n, command+" -n 1000 --before 1001", 1000, "")
	}
	wantListing(t, n, "deliveries", 20, "cut after the newest 20")
	wantListing(t, n, "audit list", 50, "cut after the newest 50")
	wantListing(t, n, "config history", 20, "cut after the newest 20")
	wantListing(t, n, "ack list", 1000, "only the newest 1000")
	wantListing(t, n, "note list", 1000, "only the newest 1000")
}

func TestDeliveriesAroundALostQuorum(t *testing.T) {
	entries := logOf(1, 1205, 2, true)
	for i := range 1200 {
		entries[i].Seq = 0
	}
	n := newLogNode(t, entries)
	wantListing(t, n, "deliveries"+sinceDay2, 1005, "only 1000 were read")
	wantListing(t, n, "deliveries", 20, "without --limit\n")
}
