package alert

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
)

// table lists the records by fingerprint, which is the order of the API. Each part covers a range
// of fingerprints. Lock order: a shard's lock comes first.
type table [1 << tableBits]tablePart

const tableBits = 7

type tablePart struct {
	mu   sync.Mutex // guards the fields below
	rows []row
	// sorted is the length of the sorted prefix of rows. The remaining rows were added since the
	// last listing.
	sorted int
}

type row struct {
	fingerprint uint64
	labels      signature
	record      *Record
}

func compareRows(a, b row) int {
	if a.fingerprint != b.fingerprint {
		return cmp.Compare(a.fingerprint, b.fingerprint)
	}
	return Compare(a.record.Load(), b.record.Load())
}

// signature is a Bloom filter of label values, with four bits per value. For alerts with ten
// labels, the false positive rate is 1 in 200. An inverted index would need several times the
// memory, because most labels are unique to one alert.
type signature [2]uint64

var seed = maphash.MakeSeed()

func signatureOf(ls Labels) (s signature) {
	for _, value := range ls.All() {
		s.add(value)
	}
	return s
}

func (s *signature) add(value string) {
	h := maphash.String(seed, value)
	s[0] |= 1<<(h&63) | 1<<(h>>6&63)
	s[1] |= 1<<(h>>12&63) | 1<<(h>>18&63)
}

func (s *signature) has(o signature) bool { return o[0]&^s[0]|o[1]&^s[1] == 0 }

func (t *table) add(r *Record) {
	a := r.Load()
	p, labels := &t[a.Fingerprint>>(64-tableBits)], signatureOf(a.Labels)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rows = append(p.rows, row{a.Fingerprint, labels, r})
}

// list appends the records that may have all label values in the given signature.
func (p *tablePart) list(dst []*Record, labels signature) []*Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sort()
	rows := p.rows
	for i := range rows {
		if rows[i].labels.has(labels) {
			dst = append(dst, rows[i].record)
		}
	}
	return dst
}

// sort merges the new rows into the sorted prefix, working backwards. The caller must hold p.mu.
func (p *tablePart) sort() {
	old, added := p.rows[:p.sorted], slices.Clone(p.rows[p.sorted:])
	slices.SortFunc(added, compareRows)
	for i, r := range slices.Backward(added) {
		at, _ := slices.BinarySearchFunc(old, r, compareRows)
		copy(p.rows[at+i+1:], old[at:])
		p.rows[at+i], old = r, old[:at]
	}
	p.sorted = len(p.rows)
}

// sweep removes retired records.
func (p *tablePart) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sort()
	p.rows = slices.DeleteFunc(p.rows, func(r row) bool { return r.record.isRetired() })
	p.sorted = len(p.rows)
	if len(p.rows) < cap(p.rows)/4 { // shrink after an alert storm
		p.rows = append([]row(nil), p.rows...)
	}
}
