package nodeauth_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/nodeauth"
)

var now = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)

func TestTokenRoundTrip(t *testing.T) {
	for _, want := range []nodeauth.Token{
		nodeauth.NewToken(now.Add(time.Hour)),
		nodeauth.NewToken(time.Time{}),
	} {
		for _, text := range []string{want.Text(), " " + want.Text() + "\r\n", strings.ToUpper(want.Text())} {
			got, err := nodeauth.ParseToken(text)
			if err != nil || got != want {
				t.Errorf("ParseToken() = %v, %v; want %v", got, err, want)
			}
		}
	}
}

// TestTypoIsDetected changes each letter of a token in turn.
func TestTypoIsDetected(t *testing.T) {
	text := nodeauth.NewToken(now).Text()
	for i := len("tocsin-join-1-"); i < len(text); i++ {
		for _, r := range "ab27-" {
			if text[i] == byte(r) {
				continue
			}
			if _, err := nodeauth.ParseToken(text[:i] + string(r) + text[i+1:]); !errors.Is(err, nodeauth.ErrMistyped) {
				t.Fatalf("ParseToken with letter %d changed to %c = %v, want ErrMistyped", i, r, err)
			}
		}
	}
	for want, texts := range map[error][]string{
		nodeauth.ErrMistyped:   {text[:len(text)-1], text + "a", text[:40], "tocsin-join-1-", text[:30] + "\n" + text[30:]},
		nodeauth.ErrNotToken:   {"", "hello", strings.Repeat("a", 2000), "tocsin", text[1:]},
		nodeauth.ErrNewerToken: {strings.Replace(text, "-1-", "-2-", 1)},
	} {
		for _, s := range texts {
			if _, err := nodeauth.ParseToken(s); !errors.Is(err, want) {
				t.Errorf("ParseToken(%.20q) = %v, want %v", s, err, want)
			}
		}
	}
}

func TestTokenSecretIsNotPrinted(t *testing.T) {
	token := nodeauth.NewToken(now)
	key := token.Key()
	var log bytes.Buffer
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "token", token, "key", key)
	slog.New(slog.NewTextHandler(&log, nil)).Info("x", "token", token, "key", key)
	output := log.String() + fmt.Sprintf("%v %+v %#v %s %v %#v", token, token, token, token, key, key)
	text := token.Text()
	secret := text[len(text)-20:]
	if strings.Contains(output, secret) || strings.Contains(output, fmt.Sprintf("%x", key[:8])) || !strings.Contains(output, token.ID.String()) {
		t.Errorf("secret leaked in %s", output)
	}
}

func TestProof(t *testing.T) {
	token := nodeauth.NewToken(now)
	other := nodeauth.NewToken(now)
	later := token
	later.Expires = now.Add(time.Hour)
	key, binding, transcript := token.Key(), []byte("this connection"), []byte("my request")
	proof := key.Proof(nodeauth.SideClient, binding, transcript)
	if !key.Verify(proof, nodeauth.SideClient, binding, transcript) {
		t.Error("a valid proof was rejected")
	}
	for name, ok := range map[string]bool{
		"another token":                           other.Key().Verify(proof, nodeauth.SideClient, binding, transcript),
		"another expiry":                          later.Key().Verify(proof, nodeauth.SideClient, binding, transcript),
		"the other side":                          key.Verify(proof, nodeauth.SideServer, binding, transcript),
		"another connection":                      key.Verify(proof, nodeauth.SideClient, []byte("another"), transcript),
		"another transcript":                      key.Verify(proof, nodeauth.SideClient, binding, []byte("x")),
		"a byte moved from transcript to binding": key.Verify(proof, nodeauth.SideClient, []byte("this connectionm"), []byte("y request")),
		"an empty proof":                          key.Verify(nil, nodeauth.SideClient, binding, transcript),
		"a truncated proof":                       key.Verify(proof[:16], nodeauth.SideClient, binding, transcript),
	} {
		if ok {
			t.Errorf("Verify succeeded with %s", name)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(nodeauth.NewToken(time.Unix(1, 0)).Text())
	f.Add("tocsin-join-2-abc")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := nodeauth.ParseToken(text)
		if err != nil {
			return
		}
		reparsed, err := nodeauth.ParseToken(token.Text())
		if err != nil || reparsed != token {
			t.Errorf("ParseToken(token.Text()) = %v, %v; want %v", reparsed, err, token)
		}
	})
}
