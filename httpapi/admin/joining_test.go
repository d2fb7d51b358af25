package admin_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

// fakeJoining is a backend.Joining that records its calls.
type fakeJoining struct {
	tokens []model.JoinToken
	policy model.JoinPolicy
	calls  []string
	err    error
}

func (f *fakeJoining) JoinTokens() []model.JoinToken { return f.tokens }

func (f *fakeJoining) CreateJoinToken(_ context.Context, _ model.Actor, ttl time.Duration, uses int) (model.JoinToken, error) {
	f.calls = append(f.calls, fmt.Sprintf("create %v %d", ttl, uses))
	return model.JoinToken{ID: "t1", Text: "tocsin-join-1-secret", Uses: uses, Expires: model.At(now.Add(ttl))}, f.err
}

func (f *fakeJoining) RevokeJoinToken(_ context.Context, _ model.Actor, id string) (bool, error) {
	return id == "t1", f.err
}

func (f *fakeJoining) JoinPolicy() model.JoinPolicy { return f.policy }

func (f *fakeJoining) Require(_ context.Context, _ model.Actor, requirement model.Requirement) (bool, error) {
	changed := f.policy.Require != requirement
	f.policy.Require = requirement
	return changed, f.err
}

func (f *fakeJoining) Join(_ context.Context, r model.JoinRequest) (model.JoinResult, error) {
	f.calls = append(f.calls, "join "+r.Address+" "+r.Token)
	return model.JoinResult{Message: "joined", Import: &model.JoinImport{Refused: []model.RefusedImport{{Kind: "silence", Summary: "a"}}}}, f.err
}

func (f *fakeJoining) Security(context.Context) model.Security {
	return model.Security{
		Own: true, CertificateEnds: model.At(now), Join: model.JoinPolicy{Require: model.RequireConfiguration, Unproven: []model.NodeID{"n2"}},
		Key: model.KeyStatus{Using: "k", Changing: true, Step: "s", Waits: []string{"b"}},
	}
}

func (f *fakeJoining) RotateKey(context.Context, model.Actor) error {
	f.calls = append(f.calls, "rotate")
	return f.err
}

func TestJoinTokensOverHTTP(t *testing.T) {
	n := newNode(t)
	n.joining.tokens = []model.JoinToken{{ID: "old", Created: model.At(now.Add(-2 * time.Hour)), Expires: model.At(now.Add(-time.Hour)), Expired: true, Uses: 1, Used: []model.JoinUse{{Node: "n2", At: model.At(now)}}}}
	n.expectContains(t, "POST", "/raft/tokens", `{"ttl_seconds":60,"uses":3}`, 201, `"token":"tocsin-join-1-secret"`)
	n.expectContains(t, "POST", "/raft/tokens", "", 201, `"uses":1`)
	n.expectContains(t, "POST", "/raft/tokens", `{"ttl_seconds":-1}`, 400, "ttl_seconds")
	n.expectContains(t, "POST", "/raft/tokens", `{"uses":1001}`, 400, "uses")
	n.expectContains(t, "GET", "/raft/tokens", "", 200, `"expired":true`)
	n.expectContains(t, "DELETE", "/raft/tokens/t1", "", 200, `"tokens"`)
	n.expectContains(t, "DELETE", "/raft/tokens/t2", "", 404, "no such join token")
	n.expectContains(t, "PUT", "/raft/join-policy", `{"require":"token"}`, 200, `"changed":true`)
	n.expectContains(t, "PUT", "/raft/join-policy", `{"require":"token"}`, 200, `"changed":false`)
	n.expectContains(t, "GET", "/raft/tokens", "", 200, `"require":"token"`)
	n.expectContains(t, "POST", "/raft/join", `{"address":"10.0.0.1:9094","token":"x"}`, 200, "joined")
	n.expectContains(t, "POST", "/raft/join", `{"address":"10.0.0.1"}`, 400, "host:port")
	n.expectContains(t, "POST", "/raft/join", `{"address":"a:1","token":"`+strings.Repeat("x", 2000)+`"}`, 400, "not a join token")
	n.expectContains(t, "POST", "/raft/keys/rotate", "", 200, `"waits_for":["b"]`)
	n.joining.err = model.Errorf(model.ErrConflict, "under way")
	n.expectContains(t, "POST", "/raft/keys/rotate", "", 409, "under way")
	want := []string{"create 1m0s 3", "create 1h0m0s 1", "join 10.0.0.1:9094 x", "rotate", "rotate"}
	if got := n.joining.calls; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("calls = %q, want %q", got, want)
	}
}

// expectContains sends a request, and checks the status and a substring of the body.
func (n *node) expectContains(t *testing.T, method, target, body string, status int, part string) {
	t.Helper()
	if w := n.do(method, target, body); w.Code != status || !strings.Contains(w.Body.String(), part) {
		t.Errorf("%s %s %.60s = %d %s, want %d containing %s", method, target, body, w.Code, w.Body, status, part)
	}
}
