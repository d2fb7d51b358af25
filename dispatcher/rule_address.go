package dispatcher

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender/workers"
	"tocsin/fsm/model"
)

// An integration keeps its identity, and so its ledger entries, when a key, a global URL, a file or a route label
// changes. Its messages may then reach somebody else, who knows none of the alerts. So each message records a
// fingerprint of its address, and the firing alerts are notified again if the address has changed since. A service
// that has the incident already doesn't page for it again.
//
// Nodes can disagree about an address for months, because each has its own files. They must not correct each
// other in turns, so a node resends only if its own address has changed since the last message.

// address is the address of an integration on this node.
type address struct {
	config.Address
	// changedAt is when this process last saw the digest change, or 0.
	changedAt model.Millis
}

// addressBook holds addresses by receiver and integration. It is immutable.
type addressBook map[model.DeliveryKey]address

// updated returns the successors of the addresses in b, given their current values.
func (b addressBook) updated(current map[model.DeliveryKey]config.Address, now model.Millis) addressBook {
	out := make(addressBook, len(current))
	for key, a := range current {
		old := b[key]
		next := address{a, old.changedAt}
		if a.Digest == "" {
			next.Digest = old.Digest // the file may return with the same content
		} else if old.Digest != "" && old.Digest != a.Digest {
			next.changedAt = now
		}
		out[key] = next
	}
	return out
}

// addressOf returns the address of the integration of key. It is zero if that is no longer configured.
func (run *configRun) addressOf(key model.DeliveryKey) address {
	return (*run.addresses.Load())[model.DeliveryKey{Receiver: key.Receiver, Integration: key.Integration}]
}

// rereadInterval is how often the files of addresses are read. Notifiers use a changed file without a reload.
const rereadInterval = 5 * time.Second

// followFiles keeps the run's addresses up to date until the run ends. A read can hang on a network file
// system, so no one may wait for it.
func (run *configRun) followFiles() {
	for workers.Sleep(run.ctx, rereadInterval) {
		current, book := run.setup.RereadAddresses(), maps.Clone(*run.addresses.Load())
		maps.Copy(book, book.updated(current, model.MillisOf(run.opts.Now())))
		run.addresses.Store(&book)
	}
}

// fingerprint is what a ledger entry records about the address of its last message. Each part is a short hash
// that is keyed with the cluster's secret, so that no one can test a guessed key or password against it.
type fingerprint struct{ settings, labels, cluster, node fingerprintPart }

type fingerprintPart [4]byte

func newFingerprintPart(secret []byte, text string) fingerprintPart {
	var buf [128]byte
	sum := sha256.Sum256(append(append(append(buf[:0], secret...), 0), text...))
	return fingerprintPart(sum[:])
}

func (f fingerprint) String() string {
	return hex.EncodeToString(slices.Concat(f.settings[:], f.labels[:], f.cluster[:], f.node[:]))
}

// fingerprintIn returns the fingerprint in e. There is none if the entry was imported or written by an earlier
// release, or if it comes from a cluster with another secret.
func fingerprintIn(e *model.Entry, secret []byte) (_ fingerprint, ok bool) {
	const size = len(fingerprintPart{})
	b, err := hex.DecodeString(e.Address())
	if err != nil || len(b) < 4*size {
		return fingerprint{}, false
	}
	part := func(i int) fingerprintPart { return fingerprintPart(b[i*size:]) }
	f := fingerprint{part(0), part(1), part(2), part(3)}
	return f, f.cluster == newFingerprintPart(secret, "")
}

// Fingerprint returns the result of [model.Entry.Address] for a message that a node sends to a on route rt.
func Fingerprint(secret []byte, node model.NodeID, a config.Address, rt *route.Route) string {
	if a.Digest == "" {
		return ""
	}
	part := func(text string) fingerprintPart { return newFingerprintPart(secret, text) }
	return fingerprint{part(a.Digest), part(labelsReadBy(a, rt)), part(""), part(string(node))}.String()
}

// labelsReadBy returns the route labels that the templates of a may read, as text.
func labelsReadBy(a config.Address, rt *route.Route) string {
	if !strings.Contains(a.Templates, "outeLabels") { // the field RouteLabels, or the function routeLabels
		return ""
	}
	var read []string
	unread := slices.Clone(rt.Labels)
	for texts := a.Templates; ; {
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

// WentElsewhere reports whether the last message of e is known to have had another address than a on route rt.
func WentElsewhere(e *model.Entry, secret []byte, a config.Address, rt *route.Route) bool {
	f, ok := fingerprintIn(e, secret)
	return ok && f.differsFrom(secret, a, rt)
}

func (f fingerprint) differsFrom(secret []byte, a config.Address, rt *route.Route) bool {
	return a.Digest != "" &&
		(f.settings != newFingerprintPart(secret, a.Digest) || f.labels != newFingerprintPart(secret, labelsReadBy(a, rt)))
}

// wentTo reports whether the last message of e is known to have had the address a, on any route.
func wentTo(e *model.Entry, secret []byte, a config.Address) bool {
	f, ok := fingerprintIn(e, secret)
	return ok && a.Digest != "" && f.settings == newFingerprintPart(secret, a.Digest)
}

// fingerprint returns the fingerprint for a message that is sent now. A closer has lost its route, so it has none.
func (r *recipient) fingerprint() string {
	if r.group.closer != nil {
		return ""
	}
	return Fingerprint(r.opts.FingerprintSecret(), r.opts.Node, r.run.addressOf(r.key).Address, r.group.route)
}

// isReaddressed reports whether this node's address for r has changed since the last message of e.
func (r *recipient) isReaddressed(e *model.Entry) bool {
	if len(e.Must) == 0 || r.group.isHidden() {
		return false
	}
	a, secret := r.run.addressOf(r.key), r.opts.FingerprintSecret()
	f, ok := fingerprintIn(e, secret)
	if !ok {
		return e.Tick() < a.changedAt
	}
	if !f.differsFrom(secret, a.Address, r.group.route) {
		return false
	}
	// After a restart, only the fingerprint of its own message tells a node that its files have changed.
	isOwn := f.node == newFingerprintPart(secret, string(r.opts.Node))
	sameFiles := !a.HasFile || wentTo(e, secret, a.Address)
	return isOwn || e.Tick() < a.changedAt || sameFiles && e.Tick() < r.run.setup.EditedAt
}

// readdressed returns the notified firing alerts that must be notified again because an address has changed.
func (r *recipient) readdressed(v *view, base *model.Entry) model.AlertSet {
	// Alerts that no source posts any more must not feed a dead man's switch.
	if (r.isReaddressed(base) || r.hasFailedResend(v, base)) && !v.allTimedOut(v.firing) {
		return base.Must.Intersect(v.firing)
	}
	return nil
}

// hasFailedResend reports whether another node has failed to send a message for which this node sees no reason.
// That node's file has probably changed for the worse. Unless another node takes over, the integration counts as
// failing, and its fallback is notified.
func (r *recipient) hasFailedResend(v *view, base *model.Entry) bool {
	if base.Attempt == 0 || len(base.Maybe) > 0 || r.group.closer != nil || !r.run.addressOf(r.key).HasFile {
		return false
	}
	s := r.situationToDecide(v, base, reach{})
	return !s.Acked && base.Must.SubsetOf(s.Firing) && due.NeedsUpdate(base, s) == model.ReasonNone
}
