package pki

import (
	"bytes"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

// Ring is a set of secrets of which one is used and the others are accepted. It
// changes one step at a time, so that at every moment any two nodes that are a
// step apart understand each other:
//
//	add a new one → all accept it → use it → all use it → drop the others
//
// A ring is a value: the methods return the next one.
type Ring struct {
	// Items are named by ID, oldest first.
	Items []Item `json:"items"`
	// Using is the ID of the one in use.
	Using string `json:"using"`
}

// Item is one secret of a ring.
type Item struct {
	ID string `json:"id"`
	// Public may be shown; of an authority its certificate.
	Public []byte `json:"public,omitempty"`
	Secret []byte `json:"secret,omitempty"`
	// Added is when, in milliseconds since 1970.
	Added int64 `json:"added,omitempty"`
}

// maxRing bounds a ring; more are only there while one takes another's place.
const maxRing = 4

// Report is what a node says of its copy of a ring.
type Report struct {
	Accepts []string `json:"accepts"`
	Uses    string   `json:"uses"`
}

// Get is the item with that ID.
func (r Ring) Get(id string) (Item, bool) {
	i := slices.IndexFunc(r.Items, func(it Item) bool { return it.ID == id })
	if i < 0 {
		return Item{}, false
	}
	return r.Items[i], true
}

// Current is the item in use.
func (r Ring) Current() (Item, bool) { return r.Get(r.Using) }

// IDs are those of the items.
func (r Ring) IDs() []string {
	out := make([]string, len(r.Items))
	for i, it := range r.Items {
		out[i] = it.ID
	}
	return out
}

// Changing reports whether one item is taking another's place.
func (r Ring) Changing() bool { return len(r.Items) > 1 }

// Add begins to replace the item in use by a new one. It reports false where
// another replacement is under way.
func (r Ring) Add(it Item) (Ring, bool) {
	if r.Changing() || len(r.Items) >= maxRing {
		return r, false
	}
	next := Ring{Items: append(slices.Clone(r.Items), it), Using: r.Using}
	if next.Using == "" {
		next.Using = it.ID
	}
	return next, true
}

// Step is the next action.
type Step uint8

// The steps of a replacement.
const (
	// StepNone: nothing to do.
	StepNone Step = iota
	// StepAccept: some nodes do not accept the new item yet.
	StepAccept
	// StepUse: some nodes do not use the new item yet.
	StepUse
)

// String is a phrase for people.
func (s Step) String() string {
	return [...]string{"at rest", "waiting until all nodes accept the new one", "waiting until all nodes use the new one"}[s]
}

// Advance is the next ring, given what all nodes of the cluster reported, and
// whether it differs from r. The step says what it waits for otherwise.
func (r Ring) Advance(all []Report) (next Ring, changed bool, waits Step) {
	if !r.Changing() {
		return r, false, StepNone
	}
	newest := r.Items[len(r.Items)-1]
	if r.Using != newest.ID {
		if !every(all, func(n Report) bool { return slices.Contains(n.Accepts, newest.ID) }) {
			return r, false, StepAccept
		}
		return Ring{Items: r.Items, Using: newest.ID}, true, StepUse
	}
	if !every(all, func(n Report) bool { return n.Uses == newest.ID }) {
		return r, false, StepUse
	}
	return Ring{Items: []Item{newest}, Using: newest.ID}, true, StepNone
}

func every(all []Report, ok func(Report) bool) bool {
	return !slices.ContainsFunc(all, func(n Report) bool { return !ok(n) })
}

// NewGossipKey is a key for a Ring of gossip keys.
func NewGossipKey(now time.Time) Item {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return GossipItem(key, now)
}

// GossipItem is a gossip key in a Ring. Its ID says nothing of it.
func GossipItem(key []byte, now time.Time) Item {
	sum := sha256.Sum256(append([]byte("tocsin gossip key\x00"), key...))
	return Item{ID: hex.EncodeToString(sum[:8]), Secret: key, Added: now.UnixMilli()}
}

// SharedKeys are derived from the secrets of a configuration, one from each. Two nodes
// show each other with them that they have the same configuration, whatever else in it
// differs. The secrets must be such that nobody can guess them: a proof can be tried out
// by whoever receives it.
type SharedKeys []TokenKey

// MaxShared bounds the keys of a node, and the proofs that it looks at.
const MaxShared = 32

// NewSharedKeys derives the keys of the first MaxShared secrets.
func NewSharedKeys(secrets []string) SharedKeys {
	keys := make(SharedKeys, 0, min(len(secrets), MaxShared))
	for _, s := range secrets[:min(len(secrets), MaxShared)] {
		k, err := hkdf.Key(sha256.New, []byte(s), nil, "tocsin shared secret 1", sha256.Size)
		if err != nil {
			panic("BUG: " + err.Error()) // a key of this length is always possible
		}
		keys = append(keys, TokenKey(k))
	}
	return keys
}

// Proofs has a proof for each key, as TokenKey.Proof makes it. They are sorted by
// value, so that their order says nothing about the configuration.
func (ks SharedKeys) Proofs(side Side, binding, said []byte) [][]byte {
	digest := sha256.Sum256(said)
	out := make([][]byte, len(ks))
	for i, k := range ks {
		out[i] = k.proof(side, binding, digest)
	}
	slices.SortFunc(out, bytes.Compare)
	return out
}

// Proven counts the keys that one of the proofs was made with. It takes as long for
// wrong proofs as for right ones.
func (ks SharedKeys) Proven(proofs [][]byte, side Side, binding, said []byte) (count int) {
	if len(proofs) > MaxShared {
		return 0
	}
	for _, own := range ks.Proofs(side, binding, said) {
		found := 0
		for _, p := range proofs {
			found |= equal(p, own)
		}
		count += found
	}
	return count
}
