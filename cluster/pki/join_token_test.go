package pki_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"tocsin/cluster/pki"
)

func TestTokenRoundTrip(t *testing.T) {
	for _, want := range []pki.Token{
		pki.NewToken(newCA(t, "red").Fingerprint(), now.Add(time.Hour)),
		pki.NewToken(pki.Fingerprint{}, time.Time{}),
	} {
		for _, text := range []string{want.Text(), " " + want.Text() + "\r\n", strings.ToUpper(want.Text())} {
			got, err := pki.ParseToken(text)
			if err != nil || got != want {
				t.Errorf("ParseToken() = %v, %v; want %v", got, err, want)
			}
		}
	}
}

// TestTypoIsDetected changes each letter of a token in turn.
func TestTypoIsDetected(t *testing.T) {
	text := pki.NewToken(newCA(t, "red").Fingerprint(), now).Text()
	for i := len("tocsin-join-1-"); i < len(text); i++ {
		for _, r := range "ab27-" {
			if text[i] == byte(r) {
				continue
			}
			if _, err := pki.ParseToken(text[:i] + string(r) + text[i+1:]); !errors.Is(err, pki.ErrMistyped) {
				t.Fatalf("ParseToken with letter %d changed to %c = %v, want ErrMistyped", i, r, err)
			}
		}
	}
	for want, texts := range map[error][]string{
		pki.ErrMistyped:   {text[:len(text)-1], text + "a", text[:40], "tocsin-join-1-", text[:30] + "\n" + text[30:]},
		pki.ErrNotToken:   {"", "hello", strings.Repeat("a", 2000), "tocsin", text[1:]},
		pki.ErrNewerToken: {strings.Replace(text, "-1-", "-2-", 1)},
	} {
		for _, s := range texts {
			if _, err := pki.ParseToken(s); !errors.Is(err, want) {
				t.Errorf("ParseToken(%.20q) = %v, want %v", s, err, want)
			}
		}
	}
}

func TestTokenSecretIsNotPrinted(t *testing.T) {
	token := pki.NewToken(pki.Fingerprint{}, now)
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
	token := pki.NewToken(pki.Fingerprint{}, now)
	other := pki.NewToken(pki.Fingerprint{}, now)
	later := token
	later.Expires = now.Add(time.Hour)
	key, binding, transcript := token.Key(), []byte("this connection"), []byte("my request")
	proof := key.Proof(pki.SideClient, binding, transcript)
	if !key.Verify(proof, pki.SideClient, binding, transcript) {
		t.Error("a valid proof was rejected")
	}
	for name, ok := range map[string]bool{
		"another token":                           other.Key().Verify(proof, pki.SideClient, binding, transcript),
		"another expiry":                          later.Key().Verify(proof, pki.SideClient, binding, transcript),
		"the other side":                          key.Verify(proof, pki.SideServer, binding, transcript),
		"another connection":                      key.Verify(proof, pki.SideClient, []byte("another"), transcript),
		"another transcript":                      key.Verify(proof, pki.SideClient, binding, []byte("x")),
		"a byte moved from transcript to binding": key.Verify(proof, pki.SideClient, []byte("this connectionm"), []byte("y request")),
		"an empty proof":                          key.Verify(nil, pki.SideClient, binding, transcript),
		"a truncated proof":                       key.Verify(proof[:16], pki.SideClient, binding, transcript),
	} {
		if ok {
			t.Errorf("Verify succeeded with %s", name)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(pki.NewToken(pki.Fingerprint{1}, time.Unix(1, 0)).Text())
	f.Add("tocsin-join-2-abc")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := pki.ParseToken(text)
		if err != nil {
			return
		}
		reparsed, err := pki.ParseToken(token.Text())
		if err != nil || reparsed != token {
			t.Errorf("ParseToken(token.Text()) = %v, %v; want %v", reparsed, err, token)
		}
	})
}

func TestRotationKeepsNodesCompatible(t *testing.T) {
	ring, ok := pki.Ring{}.Add(pki.Item{ID: "a"})
	if !ok || ring.Using != "a" || ring.IsRotating() {
		t.Fatalf("ring after the first Add = %+v, want item a in use and no rotation", ring)
	}
	ring, ok = ring.Add(pki.Item{ID: "b"})
	if !ok || ring.Using != "a" {
		t.Fatalf("ring after the second Add = %+v, want item a still in use", ring)
	}
	if _, ok := ring.Add(pki.Item{ID: "c"}); ok {
		t.Error("a second rotation began during the first")
	}
	// Three nodes adopt the ring one by one. Any two of them must be able to communicate at all
	// times.
	nodes := []pki.Ring{{}, {}, {}}
	for i := range nodes {
		nodes[i] = pki.Ring{Items: []pki.Item{{ID: "a"}}, Using: "a"}
	}
	changes := 0
	for range 20 {
		for i := range nodes {
			next, changed, _ := ring.Advance(reports(nodes))
			if changed {
				changes++
				ring = next
			}
			nodes[i] = ring
			for _, from := range nodes {
				for _, to := range nodes {
					if _, ok := to.Get(from.Using); !ok {
						t.Fatalf("a node with ring %+v does not accept the item used by a node with ring %+v", to, from)
					}
				}
			}
		}
	}
	if changes != 2 || ring.Using != "b" || ring.IsRotating() {
		t.Errorf("after %d changes the ring is %+v, want 2 changes and only item b", changes, ring)
	}
	if _, changed, waitingFor := ring.Advance(reports(nodes)); changed || waitingFor != pki.StepNone {
		t.Error("a ring without a rotation changed")
	}
}

func TestRotationWaitsForAllNodes(t *testing.T) {
	ring := pki.Ring{Items: []pki.Item{{ID: "a"}, {ID: "b"}}, Using: "a"}
	behind := pki.Report{Accepts: []string{"a"}, Uses: "a"}
	ready := pki.Report{Accepts: []string{"a", "b"}, Uses: "a"}
	if _, changed, waitingFor := ring.Advance([]pki.Report{ready, behind}); changed || waitingFor != pki.StepAccept {
		t.Error("advanced although a node does not accept the new item")
	}
	ring, changed, _ := ring.Advance([]pki.Report{ready, ready})
	if !changed || ring.Using != "b" || len(ring.Items) != 2 {
		t.Fatalf("ring = %+v, want both items, with b in use", ring)
	}
	if _, changed, waitingFor := ring.Advance([]pki.Report{ready, {Accepts: []string{"a", "b"}, Uses: "b"}}); changed || waitingFor != pki.StepUse {
		t.Error("dropped the old item, which a node still uses")
	}
}

func reports(nodes []pki.Ring) []pki.Report {
	var out []pki.Report
	for _, n := range nodes {
		out = append(out, pki.Report{Accepts: n.IDs(), Uses: n.Using})
	}
	return out
}
