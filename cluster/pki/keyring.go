package pki

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

// Ring is a set of secrets, of which one is in use and all are accepted. A rotation proceeds in
// steps, so that two nodes that are one step apart can always communicate:
//
//	add the new item → all nodes accept it → use it → all nodes use it → drop the old items
//
// The methods do not modify the receiver.
type Ring struct {
	// Items is ordered oldest first.
	Items []Item `json:"items"`
	// Using is the ID of the item in use.
	Using string `json:"using"`
}

// Item is one secret of a ring.
type Item struct {
	ID string `json:"id"`
	// Public is the non-secret part. For a CA, it is the certificate.
	Public []byte `json:"public,omitempty"`
	Secret []byte `json:"secret,omitempty"`
	// Added is a Unix time in milliseconds.
	Added int64 `json:"added,omitempty"`
}

// maxRing limits the items in a ring.
const maxRing = 4

// Report lists the IDs of the ring items that a node accepts, and of the item that it uses.
type Report struct {
	Accepts []string `json:"accepts"`
	Uses    string   `json:"uses"`
}

// Get returns the item with the given ID.
func (r Ring) Get(id string) (Item, bool) {
	i := slices.IndexFunc(r.Items, func(item Item) bool { return item.ID == id })
	if i < 0 {
		return Item{}, false
	}
	return r.Items[i], true
}

// Current returns the item in use.
func (r Ring) Current() (Item, bool) { return r.Get(r.Using) }

// IDs returns the IDs of all items.
func (r Ring) IDs() []string {
	out := make([]string, len(r.Items))
	for i, item := range r.Items {
		out[i] = item.ID
	}
	return out
}

// IsRotating reports whether a rotation is in progress.
func (r Ring) IsRotating() bool { return len(r.Items) > 1 }

// Add returns a ring that starts a rotation to the given item. It reports false if a rotation is
// already in progress.
func (r Ring) Add(item Item) (Ring, bool) {
	if r.IsRotating() || len(r.Items) >= maxRing {
		return r, false
	}
	next := Ring{Items: append(slices.Clone(r.Items), item), Using: r.Using}
	if next.Using == "" {
		next.Using = item.ID
	}
	return next, true
}

// Step is the condition that a rotation is waiting for.
type Step uint8

// The steps of a rotation.
const (
	// StepNone means that no rotation is in progress.
	StepNone Step = iota
	// StepAccept means that some nodes do not accept the new item yet.
	StepAccept
	// StepUse means that some nodes do not use the new item yet.
	StepUse
)

// String describes the step to users.
func (s Step) String() string {
	return [...]string{"at rest", "waiting until all nodes accept the new one", "waiting until all nodes use the new one"}[s]
}

// Advance takes the next step of a rotation if the reports of all nodes allow it. It returns the
// resulting ring, whether that differs from r, and the step that the rotation now waits for.
func (r Ring) Advance(reports []Report) (next Ring, changed bool, waitingFor Step) {
	if !r.IsRotating() {
		return r, false, StepNone
	}
	newest := r.Items[len(r.Items)-1]
	if r.Using != newest.ID {
		if !every(reports, func(n Report) bool { return slices.Contains(n.Accepts, newest.ID) }) {
			return r, false, StepAccept
		}
		return Ring{Items: r.Items, Using: newest.ID}, true, StepUse
	}
	if !every(reports, func(n Report) bool { return n.Uses == newest.ID }) {
		return r, false, StepUse
	}
	return Ring{Items: []Item{newest}, Using: newest.ID}, true, StepNone
}

func every(reports []Report, ok func(Report) bool) bool {
	return !slices.ContainsFunc(reports, func(n Report) bool { return !ok(n) })
}

// NewGossipKey returns a random gossip key as a ring item.
func NewGossipKey(now time.Time) Item {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return gossipItem(key, now)
}

// gossipItem returns key as a ring item. The ID does not reveal the key.
func gossipItem(key []byte, now time.Time) Item {
	sum := sha256.Sum256(append([]byte("tocsin gossip key\x00"), key...))
	return Item{ID: hex.EncodeToString(sum[:8]), Secret: key, Added: now.UnixMilli()}
}

// CARing holds a cluster's CAs, as stored in the replicated state. Each item's Public is a
// certificate and its Secret is the private key. A CA without a key is trusted but cannot sign.
type CARing struct {
	Ring // embedded to flatten the JSON
	// RenewBefore makes nodes renew every certificate issued before this time. It is zero if no
	// such renewal was ever requested.
	RenewBefore time.Time `json:"fresh,omitzero"`
}

// Item returns the CA as a ring item.
func (a *CA) Item(now time.Time) (Item, error) {
	key, err := a.MarshalKey()
	if err != nil {
		return Item{}, err
	}
	return Item{ID: a.Fingerprint().String(), Public: a.Certificate.Raw, Secret: key, Added: now.UnixMilli()}, nil
}

// Open returns all CAs as a trust bundle, and the CA in use as the signer. The signer is nil if its
// key is missing. Errors wrap ErrMalformed.
func (a CARing) Open() (Bundle, *CA, error) {
	raw := make([][]byte, len(a.Items))
	for i, item := range a.Items {
		raw[i] = item.Public
	}
	bundle, err := ParseBundle(raw)
	if err != nil {
		return nil, nil, err
	}
	item, ok := a.Current()
	if !ok || len(item.Secret) == 0 {
		return bundle, nil, nil
	}
	signer, err := ParseCA(item.Public, item.Secret)
	return bundle, signer, err
}

// Encode returns the stored form of the ring.
func (a CARing) Encode() []byte { return encode(a) }

// ParseCARing parses the output of CARing.Encode. Errors wrap ErrMalformed.
func ParseCARing(b []byte) (CARing, error) {
	var a CARing
	return a, decode(b, &a, "CA ring")
}

// Encode returns the stored form of r.
func (r Ring) Encode() []byte { return encode(r) }

// ParseRing parses the output of Ring.Encode. Errors wrap ErrMalformed.
func ParseRing(b []byte) (Ring, error) {
	var r Ring
	return r, decode(b, &r, "key ring")
}
