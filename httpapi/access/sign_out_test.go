package access_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func (fx *fixture) session(secret string) string {
	fx.t.Helper()
	c := fx.signIn(secret)
	return c.Name + "=" + c.Value
}

func (fx *fixture) signOut(cookie string) error {
	r := httptest.NewRequest(http.MethodPost, "/sign-out", nil)
	r.Header.Set("Cookie", cookie)
	_, err := fx.gate.SignOut(r)
	return err
}

func (fx *fixture) mustSignOut(cookie string) {
	fx.t.Helper()
	if err := fx.signOut(cookie); err != nil {
		fx.t.Fatal(err)
	}
}

// otherNode returns a node that has nothing of fx but its current records.
func (fx *fixture) otherNode() *fixture {
	other := newFixture(fx.t, "")
	other.now = fx.now
	for _, kind := range []model.RecordKind{model.RecordAPIToken, model.RecordPolicy} {
		for r := range fx.records.Records(kind) {
			other.records.Insert(kind, r.Name, string(r.Body))
		}
	}
	return other
}

func TestSignOutEndsOneSession(t *testing.T) {
	fx := newFixture(t, "")
	secret := fx.token("ann", access.Operator, 0)
	shared, own := fx.session(secret), fx.session(secret)
	fx.mustSignOut(shared)
	fx.now = fx.now.Add(29 * 24 * time.Hour)
	fx.mustSignOut(fx.session(secret)) // prunes the list
	for _, node := range []*fixture{fx, fx.otherNode()} {
		node.expect(401, "", postReceiverTest, "Cookie", shared)
		node.expect(200, "token:ann", postReceiverTest, "Cookie", own)
		node.expect(200, "token:ann", postReceiverTest, "Cookie", fx.session(secret))
	}
}

func TestSignOutWithoutQuorum(t *testing.T) {
	fx := newFixture(t, "")
	secret := fx.token("ann", access.Operator, 0)
	cookie := fx.session(secret)
	fx.records.Fail = model.NoQuorum("")
	if fx.signOut(cookie) == nil {
		t.Error("SignOut hides that the other nodes were not told")
	}
	fx.expect(401, "", postReceiverTest, "Cookie", cookie)
	fx.records.Fail = nil
	fx.mustSignOut(fx.session(secret))
	fx.otherNode().expect(401, "", postReceiverTest, "Cookie", cookie)
}

func TestManySignOutsAffectNoOneElse(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	fx := newFixture(t, "")
	ann, bot := fx.token("ann", access.Operator, 0), fx.token("bot", access.Operator, 0)
	ended, live, first := fx.session(ann), fx.session(ann), fx.session(bot)
	fx.mustSignOut(ended)
	fx.mustSignOut(first)
	for range 50 {
		_ = fx.signOut(fx.session(bot)) // most are throttled
	}
	if n := len(fx.records.Audit()); n > 20 {
		t.Errorf("a burst of sign-outs wrote %d audit entries, want at most 20", n)
	}
	for range 1000 {
		fx.now = fx.now.Add(time.Minute)
		fx.mustSignOut(fx.session(bot))
		if r, _ := fx.records.Record(model.RecordPolicy, model.SignOutsRecord); len(r.Body) > model.MaxRecordBytes {
			t.Fatalf("the record has %d bytes, want at most %d", len(r.Body), model.MaxRecordBytes)
		}
	}
	other := fx.otherNode()
	other.expect(401, "", postReceiverTest, "Cookie", ended)
	other.expect(401, "", postReceiverTest, "Cookie", first)
	other.expect(200, "token:ann", postReceiverTest, "Cookie", live)
}

func TestPersonSignsOut(t *testing.T) {
	fx, p := newProvider(t)
	shared, _, _ := fx.finish(p.visit(nil, "sre"))
	own, _, _ := fx.finish(p.visit(nil, "sre"))
	fx.mustSignOut(shared)
	fx.expect(401, "", postReceiverTest, "Cookie", shared)
	fx.expect(200, "user:ann@example.com", postReceiverTest, "Cookie", own)
}

// The client secret alone is not enough to make a cookie.
func TestPersonSessionDependsOnTheClusterSecret(t *testing.T) {
	fx, p := newProvider(t)
	fx.records.Insert(model.RecordPolicy, model.LinkSecretRecord, "ours")
	cookie, _, _ := fx.finish(p.visit(nil, "sre"))
	for secret, want := range map[string]int{"ours": 200, "theirs": 401} {
		other := newFixture(t, "")
		other.now = fx.now
		other.records.Insert(model.RecordPolicy, model.LinkSecretRecord, secret)
		other.writeSecret("oidc", fileSecret)
		other.configure(fmt.Sprintf(oidcConfig, p.Issuer(), ""))
		if got := other.send(postReceiverTest, "Cookie", cookie).Code; got != want {
			t.Errorf("a node with the secret %q responds with %d, want %d", secret, got, want)
		}
	}
}

func TestSignInEndsTheSessionThatItReplaces(t *testing.T) {
	fx, p := newProvider(t)
	first := fx.session(fx.token("bob", access.Operator, 0))
	back := p.visit(nil, "sre")
	back.Header.Set("Cookie", back.Header.Get("Cookie")+"; "+first)
	second, _, _ := fx.finish(back)
	fx.expect(401, "", postReceiverTest, "Cookie", first)

	r := httptest.NewRequest(http.MethodPost, "/sign-in", nil)
	r.Header.Set("Cookie", second)
	if _, err := fx.gate.SignIn(r, "mistyped"); err == nil {
		t.Fatal("SignIn accepts an unknown token")
	}
	fx.expect(200, "user:ann@example.com", postReceiverTest, "Cookie", second)
	third, err := fx.gate.SignIn(r, fx.token("eve", access.Operator, 0))
	if err != nil {
		t.Fatal(err)
	}
	fx.expect(401, "", postReceiverTest, "Cookie", second)
	fx.mustSignOut(third.Name + "=" + third.Value)
	fx.otherNode().expect(401, "", postReceiverTest, "Cookie", first)
}

func TestLeftOverSignOutsAreStored(t *testing.T) {
	for name, tc := range map[string]struct {
		signOuts int
		fail     error
	}{"without a quorum": {1, model.NoQuorum("")}, "eleven in a row": {11, nil}} {
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, "")
			secret := fx.token("ann", access.Operator, 0)
			fx.records.Fail = tc.fail
			var cookie string
			for range tc.signOuts {
				cookie = fx.session(secret)
				_ = fx.signOut(cookie)
			}
			fx.otherNode().expect(200, "token:ann", postReceiverTest, "Cookie", cookie)
			before := len(fx.records.Audit())
			runForAMinute := func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				fx.store.RunSignOuts(ctx)
			}
			runForAMinute()
			fx.records.Fail = nil
			runForAMinute()
			fx.otherNode().expect(401, "", postReceiverTest, "Cookie", cookie)
			if n := len(fx.records.Audit()) - before; n != 1 {
				t.Errorf("%s: %d more audit entries, want 1", name, n)
			}
		})
	}
}
