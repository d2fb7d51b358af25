package httpapi_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"tocsin/fsm/model"
)

func TestHealthy(t *testing.T) {
	n := newNode(t, nil)
	n.readyErr = errors.New("the alerts of the last run are being read")
	n.status.Cluster.Quorum = model.Quorum{Voters: 3, Reachable: 1}
	if w := get(n, "/-/healthy"); w.Code != http.StatusOK || w.Body.String() != "OK" {
		t.Errorf("not ready and without a quorum: got %d %q, want 200 OK", w.Code, w.Body)
	}
	if w := n.do("HEAD", "/-/healthy", ""); w.Code != http.StatusOK || w.Body.Len() != 0 {
		t.Errorf("HEAD = %d %q, want 200 without a body", w.Code, w.Body)
	}
	w := n.do("PUT", "/-/healthy", "")
	if w.Code != http.StatusMethodNotAllowed || w.Header().Get("Allow") == "" || w.Body.String() != "Method Not Allowed\n" {
		t.Errorf("PUT = %d %q with Allow %q, want 405 with an Allow header", w.Code, w.Body, w.Header().Get("Allow"))
	}
}

func TestReady(t *testing.T) {
	n := newNode(t, nil)
	if w := get(n, "/-/ready"); w.Code != http.StatusOK || w.Body.String() != "OK" {
		t.Errorf("ready node: got %d %q, want 200 OK", w.Code, w.Body)
	}
	n.readyErr = errors.New("the alerts of the last run are being read")
	if w := get(n, "/-/ready"); w.Code != http.StatusServiceUnavailable || w.Body.String() != "Not ready: the alerts of the last run are being read.\n" {
		t.Errorf("node that is not ready: got %d %q, want 503 with the reason", w.Code, w.Body)
	}
	if w := n.do("HEAD", "/-/ready", ""); w.Code != http.StatusServiceUnavailable || w.Body.Len() != 0 {
		t.Errorf("HEAD = %d %q, want 503 without a body", w.Code, w.Body)
	}
}

func TestQuorum(t *testing.T) {
	n := newNode(t, nil)
	if w := get(n, "/-/quorum"); w.Code != http.StatusOK || w.Body.String() != "OK: a is the leader, 3 of 3 voters are reachable.\n" {
		t.Errorf("with a quorum: got %d %q, want 200 that names the leader", w.Code, w.Body)
	}
	n.status.Cluster.Quorum.Held = false
	w := get(n, "/-/quorum")
	if w.Code != http.StatusServiceUnavailable || !strings.HasPrefix(w.Body.String(), "no quorum: the last known leader, a,") || w.Header().Get("Retry-After") == "" {
		t.Errorf("without a quorum: got %d %q, want 503 that names the last leader, with Retry-After", w.Code, w.Body)
	}
	n.status.Cluster.Leader = nil
	if w := get(n, "/-/quorum"); !strings.HasPrefix(w.Body.String(), "no quorum: the cluster has no leader") {
		t.Errorf("without a leader: got %d %q, want a message that there is no leader", w.Code, w.Body)
	}
}

func TestReload(t *testing.T) {
	n := newNode(t, nil)
	if w := n.do("POST", "/-/reload", ""); w.Code != http.StatusOK || w.Body.Len() != 0 || n.reloads != 1 {
		t.Errorf("POST = %d %q after %d reloads, want 200 after 1", w.Code, w.Body, n.reloads)
	}
	if w := get(n, "/-/reload"); w.Code != http.StatusMethodNotAllowed || n.reloads != 1 {
		t.Errorf("GET = %d %q after %d reloads, want 405 and no further reload", w.Code, w.Body, n.reloads)
	}
	n.leftOut = []string{"am.yml was left out", "tocsin.yml is waiting"}
	if w := n.do("POST", "/-/reload", ""); w.Code != http.StatusOK || w.Body.String() != "am.yml was left out\ntocsin.yml is waiting\n" {
		t.Errorf("outdated files: got %d %q, want 200 with a line for each", w.Code, w.Body)
	}
	n.reloadErr = errors.New("am.yml:3: no such receiver")
	if w := n.do("POST", "/-/reload", ""); w.Code != 500 || w.Body.String() != "failed to reload config: am.yml:3: no such receiver\n" {
		t.Errorf("invalid file: got %d %q, want 500 with the error", w.Code, w.Body)
	}
	n.reloadErr = model.Errorf(model.ErrConflict, "version 9 came since")
	if w := n.do("POST", "/-/reload", ""); w.Code != 409 || w.Body.String() != "failed to reload config: version 9 came since\n" {
		t.Errorf("conflict: got %d %q, want 409 with the error", w.Code, w.Body)
	}
	n.reloadErr = model.NoQuorum("")
	if w := n.do("POST", "/-/reload", ""); w.Code != 503 || w.Header().Get("Retry-After") == "" {
		t.Errorf("without a quorum: got %d %q, want 503 with Retry-After", w.Code, w.Body)
	}
}
