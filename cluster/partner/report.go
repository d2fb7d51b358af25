package partner

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"tocsin/fsm"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

const (
	bucketCount = 128
	// reportChunkBytes is the target size of a report. Buckets are added until their encoded size
	// reaches it.
	reportChunkBytes = 256 << 10
)

// Report is a cluster's response to its partner.
type Report struct {
	Cluster model.ClusterID `json:"cluster"`
	Now     model.Millis    `json:"now"`
	Terms                   // embedded to flatten the JSON
	// Buckets holds the buckets whose checksums differ from the request's, by index. More is set if
	// some of them did not fit.
	Buckets map[int]*bucket `json:"buckets,omitempty"`
	More    bool            `json:"more,omitempty"`
}

// Terms holds the parts of the configuration that must be consistent between partners. This package
// transports them, but does not compare them.
type Terms struct {
	// Routes is a hash of the routes and receivers.
	Routes string `json:"routes"`
	// Home lists the matchers that select this cluster's home alerts. The cluster sends
	// notifications for those alerts without waiting for its partner. Home is empty if the cluster
	// has no partner.
	Home []string `json:"home"`
}

// bucket is one part of a cluster's state. It is immutable once filled.
type bucket struct {
	// Sum is a checksum of the contents, or 0 if the bucket is empty.
	Sum      uint64          `json:"sum"`
	Sent     []reportedEntry `json:"sent,omitempty"`
	Silences []model.Silence `json:"silences,omitempty"`
	// Records holds the timed records; see model.TimedKinds.
	Records []model.Record `json:"records,omitempty"`
}

// reportedEntry is a ledger entry in a report. Its Seq is 0 if every attempt so far has failed.
type reportedEntry struct {
	model.Overlay // embedded to flatten the JSON
	// Seen identifies the partner's overlays that the entry includes.
	Seen []model.OverlayMark
	// Failing is set if the last attempt failed.
	Failing bool
}

// state holds everything that a cluster reports. The entries in a bucket are sorted by key.
type state [bucketCount]bucket

func (s *state) bucketOf(name string) *bucket { return &s[xxhash.Sum64String(name)%bucketCount] }

// addToSum adds an item's name and version to the bucket's checksum.
func (b *bucket) addToSum(name string, version ...uint64) {
	text := append(make([]byte, 0, 256), name...)
	for _, v := range version {
		text = binary.BigEndian.AppendUint64(text, v)
	}
	b.Sum += xxhash.Sum64(text)
}

// stateOf builds the reported state from v. It includes only the ledger entries for which isShared
// returns true.
func stateOf(v *fsm.View, isShared func(model.DeliveryKey) bool) *state {
	s, self := new(state), selfOf(v)
	for e := range v.Entries() {
		if (e.OwnRev > 0 || e.Attempt > 0) && isShared(e.Key) {
			s.bucketOf(e.Key.Group).addEntry(self, e)
		}
	}
	for silence := range v.Silences() {
		b := s.bucketOf(silence.ID)
		b.Silences = append(b.Silences, *silence)
		b.addToSum(silence.ID, uint64(silence.UpdatedAt))
	}
	for _, kind := range model.TimedKinds {
		for r := range v.Records(kind) {
			if l, err := model.LifetimeOf(r); err == nil {
				b := s.bucketOf(r.Name)
				b.Records = append(b.Records, model.Record{Kind: kind, Name: r.Name, Body: r.Body})
				b.addToSum(r.Name, uint64(l.Until))
			}
		}
	}
	return s
}

// selfOf returns the origin of this cluster's overlays.
func selfOf(v *fsm.View) model.NodeID { return model.PartnerOrigin(v.Cluster()) }

func (b *bucket) addEntry(self model.NodeID, e *model.Entry) {
	s := reportedEntry{Failing: e.Attempt > 0, Overlay: model.Overlay{
		Key: e.Key, Origin: self, Seq: e.OwnRev,
		Stamp: e.Stamp, Must: e.Must, Maybe: e.Maybe, Resolved: e.Resolved, Doubt: e.Doubt, Data: e.Data,
	}}
	for _, m := range e.Merged {
		if m.Origin.IsPartner() {
			s.Seen = append(s.Seen, m)
		}
	}
	b.Sent = append(b.Sent, s)
	b.addToSum(e.Key.String(), e.OwnRev, e.Gen, uint64(min(e.Attempt, 1)))
}

// find returns the entry for key, or nil.
func (s *state) find(key model.DeliveryKey) *reportedEntry {
	all := s.bucketOf(key.Group).Sent
	i, ok := slices.BinarySearchFunc(all, key, func(s reportedEntry, k model.DeliveryKey) int { return s.Key.Compare(k) })
	if !ok {
		return nil
	}
	return &all[i]
}

// sums returns the checksums of all buckets, eight bytes each.
func (s *state) sums() (all []byte) {
	for i := range s {
		all = binary.BigEndian.AppendUint64(all, s[i].Sum)
	}
	return all
}

// differing returns the buckets whose checksums differ from sums, up to a total of about
// reportChunkBytes. It starts at startIndex and wraps around. Callers vary startIndex so that
// frequently changing buckets do not starve the others.
func (s *state) differing(sums []byte, startIndex int) (buckets map[int]*bucket, more bool) {
	buckets = make(map[int]*bucket)
	size := 0
	for n := range bucketCount {
		i := (startIndex + n) % bucketCount
		if i < len(sums)/8 && binary.BigEndian.Uint64(sums[8*i:]) == s[i].Sum {
			continue
		}
		if size >= reportChunkBytes {
			return buckets, true
		}
		buckets[i] = &s[i]
		size += s[i].size()
	}
	return buckets, false
}

func (b *bucket) size() (n int) {
	for i := range b.Sent {
		n += len(wire.Encode(&b.Sent[i].Overlay))
	}
	for i := range b.Silences {
		n += len(wire.Encode(&b.Silences[i]))
	}
	for i := range b.Records {
		n += len(wire.Encode(&b.Records[i]))
	}
	return n
}
