package dispatcher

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
	// GroupKey is the key that Alertmanager would give the group, even if that continues a former one.
	GroupKey string
}

// Fingerprint returns the result of [model.Entry.Address] for a message to d.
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

// Replaces reports whether the alerts that the last message of e had as firing must be notified to d, given an edit
// since that message. hasChanged says whether the address was seen to change. It counts only if e has no full fingerprint.
func (d *Destination) Replaces(e *model.Entry, hasChanged bool) bool {
	a := &d.Address
	f, ok := fingerprintIn(e, d.Secret)
	switch {
	case ok && a.Digest == "", !ok && !hasChanged:
		return false
	case ok && f.settings == d.part(a.Digest):
		return f.labels != d.part(d.labelsRead())
	case f.isFull:
		// With a file, a difference can be a key that has moved there, and was renewed since.
		return f.group != d.part(d.GroupKey) || !a.HasFile && f.inline != d.part(a.Inline)
	default:
		// The key may have moved long ago, and the difference may be another node's file.
		_, ledgerKey := e.Key.Routed()
		hasMoved := route.GroupKeyOf(ledgerKey) != d.GroupKey && (hasChanged || !a.HasFile)
		return hasMoved || a.Inline == a.Digest
	}
}

func (d *Destination) part(text string) fingerprintPart { return newFingerprintPart(d.Secret, text) }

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

// fingerprint is what a ledger entry records about the destination of its last message. Each part is a short hash
// that is keyed with the cluster's secret, so that no one can test a guessed key or password against it.
type fingerprint struct {
	settings, labels fingerprintPart
	// isFull is set if inline and group are known. Earlier releases stored one other part in their place.
	isFull        bool
	inline, group fingerprintPart
}

type fingerprintPart [4]byte

func newFingerprintPart(secret []byte, text string) fingerprintPart {
	var buf [128]byte
	sum := sha256.Sum256(append(append(append(buf[:0], secret...), 0), text...))
	return fingerprintPart(sum[:])
}

// fingerprintIn returns the fingerprint in e. There is none if the entry was imported or is of format 0.1.0, or if
// it comes from a cluster with another secret.
func fingerprintIn(e *model.Entry, secret []byte) (_ fingerprint, ok bool) {
	const size = len(fingerprintPart{})
	b, err := hex.DecodeString(e.Address())
	part := func(i int) fingerprintPart { return fingerprintPart(b[i*size:]) }
	if err != nil || len(b) < 3*size || part(2) != newFingerprintPart(secret, "") {
		return fingerprint{}, false
	}
	f := fingerprint{settings: part(0), labels: part(1), isFull: len(b) >= 5*size}
	if f.isFull {
		f.inline, f.group = part(3), part(4)
	}
	return f, true
}

// wentTo reports whether the last message of e is known to have had the address a, on any route.
func wentTo(e *model.Entry, secret []byte, a config.Address) bool {
	f, ok := fingerprintIn(e, secret)
	return ok && a.Digest != "" && f.settings == newFingerprintPart(secret, a.Digest)
}
