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

// Report lists the IDs that a node accepts, and the one that it uses.
type Report struct {
	Accepts []string `json:"accepts"`
	Uses    string   `json:"uses"`
}

// Get returns the item with the given ID.
func (r Ring) Get(id string) (Item, bool) {
	i := slices.IndexFunc(r.Items, func(it Item) bool { return it.ID == id })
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
	for i, it := range r.Items {
		out[i] = it.ID
	}
	return out
}

// IsRotating reports whether a rotation is in progress.
func (r Ring) IsRotating() bool { return len(r.Items) > 1 }

// Add returns a ring that starts a rotation to it. It reports false if a rotation is already in
// progress.
func (r Ring) Add(it Item) (Ring, bool) {
	if r.IsRotating() || len(r.Items) >= maxRing {
		return r, false
	}
	next := Ring{Items: append(slices.Clone(r.Items), it), Using: r.Using}
	if next.Using == "" {
		next.Using = it.ID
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
func (r Ring) Advance(all []Report) (next Ring, changed bool, waits Step) {
	if !r.IsRotating() {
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

// SharedKeys holds one key for each secret in a configuration. Two nodes use them to prove that
// they have secrets in common, even if the rest of their configurations differs. The secrets must
// have high entropy, because the receiver of a proof can test guesses offline.
type SharedKeys []TokenKey

// MaxShared limits the keys that a node derives and the proofs that it checks.
const MaxShared = 32

// NewSharedKeys derives keys from the first MaxShared secrets.
func NewSharedKeys(secrets []string) SharedKeys {
	keys := make(SharedKeys, 0, min(len(secrets), MaxShared))
	for _, s := range secrets[:min(len(secrets), MaxShared)] {
		k, err := hkdf.Key(sha256.New, []byte(s), nil, "tocsin shared secret 1", sha256.Size)
		if err != nil {
			panic("BUG: " + err.Error()) // cannot fail for this length
		}
		keys = append(keys, TokenKey(k))
	}
	return keys
}

// Proofs returns the TokenKey.Proof of each key. They are sorted by value, so that their order
// reveals nothing about the configuration.
func (ks SharedKeys) Proofs(side Side, binding, transcript []byte) [][]byte {
	digest := sha256.Sum256(transcript)
	out := make([][]byte, len(ks))
	for i, k := range ks {
		out[i] = k.proof(side, binding, digest)
	}
	slices.SortFunc(out, bytes.Compare)
	return out
}

// CountProven returns how many keys match one of the proofs. It compares in constant time.
func (ks SharedKeys) CountProven(proofs [][]byte, side Side, binding, transcript []byte) (count int) {
	if len(proofs) > MaxShared {
		return 0
	}
	for _, own := range ks.Proofs(side, binding, transcript) {
		found := 0
		for _, p := range proofs {
			found |= equal(p, own)
		}
		count += found
	}
	return count
}
