package nodeauth

import (
	"crypto/rand"
	"crypto/sha512"
	"encoding/binary"
	"errors"

	"github.com/gtank/ristretto255"
)

// Pace is one side of a CPace exchange (draft-irtf-cfrg-cpace, ristretto255 with SHA-512). In the
// exchange, two nodes derive the same key if they know the same password. An eavesdropper learns
// nothing that would help it test guesses. A participant can test one password per exchange: it
// learns whether it guessed right when the other side uses the key in a proof. The caller must
// therefore limit the number of exchanges.
type Pace struct {
	session []byte
	secret  *ristretto255.Scalar
	share   []byte
}

// errBadShare means that the peer's share is not a valid group element.
var errBadShare = errors.New("the other node's share of the key agreement is malformed")

// CPace's domain separation strings. They are part of the wire format.
const (
	paceGroup   = "CPaceRistretto255"
	paceKey     = "CPaceRistretto255_ISK"
	paceChannel = "tocsin enrol 1"
)

// NewPace starts an exchange on the connection identified by binding (see Binding).
func NewPace(password string, binding []byte) *Pace {
	random := make([]byte, 64)
	_, _ = rand.Read(random)                                      // never fails
	secret, _ := ristretto255.NewScalar().SetUniformBytes(random) // cannot fail with 64 bytes
	return newPace(password, paceChannel, binding, secret)
}

func newPace(password, channel string, session []byte, secret *ristretto255.Scalar) *Pace {
	// The padding fills the first block of the hash, whatever the password's length.
	pad := make([]byte, max(0, sha512.BlockSize-1-len(withLength(nil, password))-len(withLength(nil, paceGroup))))
	var b []byte
	for _, s := range []string{paceGroup, password, string(pad), channel, string(session)} {
		b = withLength(b, s)
	}
	sum := sha512.Sum512(b)
	base, _ := ristretto255.NewIdentityElement().SetUniformBytes(sum[:]) // cannot fail with 64 bytes
	return &Pace{session: session, secret: secret, share: ristretto255.NewIdentityElement().ScalarMult(secret, base).Bytes()}
}

// Share returns the value to send to the peer.
func (p *Pace) Share() []byte { return p.share }

// Agree derives the key from the peer's share. Both sides get the same key if their passwords
// match. localSide is this node's side of the connection.
func (p *Pace) Agree(localSide Side, peerShare []byte) (ProofKey, error) {
	client, server := p.share, peerShare
	if localSide == SideServer {
		client, server = peerShare, p.share
	}
	return p.agree(peerShare, [][2]string{{string(client), string(SideClient)}, {string(server), string(SideServer)}})
}

// agree derives the key. The second argument lists both shares, each with the name of its sender.
func (p *Pace) agree(peerShare []byte, shares [][2]string) (key ProofKey, err error) {
	peerElement, err := ristretto255.NewIdentityElement().SetCanonicalBytes(peerShare)
	if err != nil || peerElement.Equal(ristretto255.NewIdentityElement()) == 1 {
		return key, errBadShare
	}
	common := ristretto255.NewIdentityElement().ScalarMult(p.secret, peerElement).Bytes()
	var b []byte
	for _, s := range []string{paceKey, string(p.session), string(common)} {
		b = withLength(b, s)
	}
	for _, s := range shares {
		b = withLength(withLength(b, s[0]), s[1])
	}
	sum := sha512.Sum512(b)
	copy(key[:], sum[:])
	return key, nil
}

// withLength appends s to b, prefixed with its length as a varint.
func withLength(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}
