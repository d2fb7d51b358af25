package nodeauth

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/gtank/ristretto255"
)

// The test vectors for ristretto255 and SHA-512 are from the CPace draft.
func TestPaceVectors(t *testing.T) {
	unhex := func(s string) []byte {
		b, err := hex.DecodeString(s)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	begin := func(secret string) *Pace {
		s, err := ristretto255.NewScalar().SetCanonicalBytes(unhex(secret))
		if err != nil {
			t.Fatal(err)
		}
		return newPace("Password", "oc\x0bB_responder\x0bA_initiator", unhex("7e4b4791d6a8ef019b936c79fb7f2c57"), s)
	}
	a := begin("da3d23700a9e5699258aef94dc060dfda5ebb61f02a5ea77fad53f4ff0976d08")
	b := begin("d2316b454718c35362d83d69df6320f38578ed5984651435e2949762d900b80d")
	if want := unhex("d40fb265a7abeaee7939d91a585fe59f7053f982c296ec413c624c669308f87a"); !bytes.Equal(a.Share(), want) {
		t.Errorf("share of A %x, want %x", a.Share(), want)
	}
	if want := unhex("08bcf6e9777a9c313a3db6daa510f2d398403319c2341bd506a92e672eb7e307"); !bytes.Equal(b.Share(), want) {
		t.Errorf("share of B %x, want %x", b.Share(), want)
	}
	shares := [][2]string{{string(a.Share()), "ADa"}, {string(b.Share()), "ADb"}}
	want := unhex("4c5469a16b2364c4b944ebc1a79e51d1674ad47db26e8718154f59faebfaa52d")
	for _, side := range []struct {
		p         *Pace
		peerShare []byte
	}{{a, b.Share()}, {b, a.Share()}} {
		if key, err := side.p.agree(side.peerShare, shares); err != nil || !bytes.Equal(key[:], want) {
			t.Errorf("with the peer share %x: key %x (%v), want %x", side.peerShare, key[:], err, want)
		}
	}
}

func TestPace(t *testing.T) {
	for name, c := range map[string]struct {
		password, binding string
		wantEqual         bool
	}{
		"the same password":  {"secret", "connection", true},
		"another password":   {"Secret", "connection", false},
		"another connection": {"secret", "connection 2", false},
	} {
		a, b := NewPace("secret", []byte("connection")), NewPace(c.password, []byte(c.binding))
		x, errA := a.Agree(SideClient, b.Share())
		y, errB := b.Agree(SideServer, a.Share())
		if errA != nil || errB != nil || (x == y) != c.wantEqual {
			t.Errorf("%s: keys equal = %v, want %v (errors: %v, %v)", name, x == y, c.wantEqual, errA, errB)
		}
	}
	a := NewPace("secret", []byte("connection"))
	for name, share := range map[string][]byte{"empty input": nil, "the identity element": make([]byte, 32), "an invalid encoding": bytes.Repeat([]byte{0xff}, 32)} {
		if _, err := a.Agree(SideClient, share); err == nil {
			t.Errorf("%s was accepted as a share", name)
		}
	}
}
