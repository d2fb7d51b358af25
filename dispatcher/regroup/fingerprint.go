package regroup

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Destination is where the messages of one integration of one group go.
type Destination struct {
	// Secret is the cluster's key for fingerprints.
	Secret  []byte
	Address config.Address
	Route   *route.Route
	// GroupKey is the key that Alertmanager would give the group, even if the group continues a former key.
	GroupKey string
}

// Fingerprint returns what a message to d records in its entry ([model.Entry.Address]), or "" if a file is unreadable.
// The hash of the empty text shows later whether the secret is still the same.
func (d *Destination) Fingerprint() string {
	if d.Address.Digest == "" {
		return ""
	}
	var b []byte
	for _, text := range []string{d.Address.Digest, d.labelsRead(), "", d.Address.Inline, d.GroupKey} {
		b = append(b, new(d.part(text))[:]...)
	}
	return hex.EncodeToString(b)
}

// Replaces reports whether d may reach someone other than the recipient of e's last message, given an edit since that
// message. hasChanged says whether this node saw the address change. It counts only if e has no full fingerprint.
func (d *Destination) Replaces(e *model.Entry, hasChanged bool) bool {
	a := &d.Address
	f, ok := fingerprintIn(e, d.Secret)
	switch {
	case ok && a.Digest == "", !ok && !hasChanged: // there is nothing to compare
		return false
	case ok && f.settings == d.part(a.Digest):
		return f.labels != d.part(d.labelsRead())
	case f.isFull:
		// The settings differ. That counts if the group key has changed too, or if the edit is in the configuration's
		// own text. With a file, such an edit may only have moved an API key there, which was renewed since.
		return f.group != d.part(d.GroupKey) || !a.HasFile && f.inline != d.part(a.Inline)
	default:
		// The same rule for an older entry, which shows only its ledger key. That may have been continued for a long
		// time, and the difference may come from another node's copy of a file.
		_, ledgerKey := e.Key.Routed()
		hasMoved := route.GroupKeyOf(ledgerKey) != d.GroupKey && (hasChanged || !a.HasFile)
		return hasMoved || a.Inline == a.Digest // the latter if no file or definition is involved
	}
}

func (d *Destination) part(text string) Hash { return newHash(d.Secret, text) }

// labelsRead returns the route labels that the templates of the address may read, as text.
func (d *Destination) labelsRead() string {
	if !strings.Contains(d.Address.Templates, "outeLabels") { // the field RouteLabels, or the function routeLabels
		return ""
	}
	var read []string
	unread := slices.Clone(d.Route.Labels)
	for texts := d.Address.Templates; ; {
		i := slices.IndexFunc(unread, func(l model.Pair) bool { return strings.Contains(texts, l.Name) })
		if i < 0 {
			return strings.Join(read, "\x00")
		}
		read = append(read, unread[i].Name, unread[i].Value)
		if strings.Contains(unread[i].Value, "{{") { // a label can read others
			texts += unread[i].Value
		}
		unread = slices.Delete(unread, i, i+1)
	}
}

// fingerprint is what a ledger entry records about the destination of its last message.
type fingerprint struct {
	// settings covers config.Address.Digest, and labels the route labels that the address reads.
	settings, labels Hash
	// inline covers config.Address.Inline, and group the group key. isFull is set if these two are known. Earlier
	// releases stored one other part in their place.
	isFull        bool
	inline, group Hash
}

// Hash is a part of a fingerprint. It is keyed with the cluster's secret, so that no one can test a guessed key or
// password against it.
type Hash [4]byte

func newHash(secret []byte, text string) Hash {
	var buf [128]byte
	sum := sha256.Sum256(append(append(append(buf[:0], secret...), 0), text...))
	return Hash(sum[:])
}

// fingerprintIn returns the fingerprint in e. There is none if the entry was imported or is of format 0.0.1, or if
// it comes from a cluster with another secret.
func fingerprintIn(e *model.Entry, secret []byte) (_ fingerprint, ok bool) {
	const size = len(Hash{})
	b, err := hex.DecodeString(e.Address())
	part := func(i int) Hash { return Hash(b[i*size:]) }
	if err != nil || len(b) < 3*size || part(2) != newHash(secret, "") {
		return fingerprint{}, false
	}
	f := fingerprint{settings: part(0), labels: part(1), isFull: len(b) >= 5*size}
	if f.isFull {
		f.inline, f.group = part(3), part(4)
	}
	return f, true
}
