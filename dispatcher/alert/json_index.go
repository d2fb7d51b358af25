package alert

import (
	"bytes"
	"hash/maphash"
	"strings"
)

// jsonIndex finds records by the JSON of their labels as Prometheus writes it: sorted and without
// spaces. This lets the decoder compare a refresh with the stored alert without parsing it. Lock
// order: a shard's lock comes first.
type jsonIndex [shardCount]index

// jsonKey hashes the contents of an object up to the first closing brace, which is usually its end.
// It also returns the number of bytes hashed.
func jsonKey(json []byte) (key uint64, size int) {
	json, _, _ = bytes.Cut(json, []byte("}"))
	return maphash.Bytes(seed, json), len(json)
}

// add indexes r if its labels are plain (see isPlain). For other labels, parsing their JSON might
// give a different result; for example, the decoder drops empty values.
func (x *jsonIndex) add(r *Record) {
	ls := r.Load().Labels
	if !ls.isPlain() {
		return
	}
	json, _, _ := strings.Cut(ls.json(), "}")
	key := maphash.String(seed, json) // the same as jsonKey
	part := &x[key%shardCount]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.put(key, r)
}

// isPlain reports whether all names and values are non-empty and need no escaping. Any other name
// or value puts a zero byte in the header entries, so it is enough to search for one.
func (ls Labels) isPlain() bool {
	c := ls.cursor()
	return strings.IndexByte(ls.text[c.entry:c.json], 0) < 0
}

func (x *jsonIndex) sweep() {
	for i := range x {
		x[i].mu.Lock()
		x[i].sweep()
		x[i].mu.Unlock()
	}
}

// Guess sets dst, which has at most 64 elements, to the stored alerts that probably correspond to
// the first alerts in json. Elements without a candidate are nil. A guess can be wrong, so the
// caller must compare it with the JSON.
func (s *Store) Guess(dst []*Alert, json []byte) {
	keys := appendKeys(make([]uint64, 0, prefetchBatch), json)
	prefetchSlots(len(keys), func(i int) (*index, uint64) { return &s.byJSON[keys[i]%shardCount], keys[i] })
	var records [prefetchBatch]*Record
	for i, key := range keys {
		part := &s.byJSON[key%shardCount]
		part.mu.RLock()
		records[i] = part.get(key)
		part.mu.RUnlock()
	}
	var alerts [prefetchBatch]*Alert
	for i, r := range records {
		if r != nil {
			alerts[i] = r.Load()
		}
	}
	prefetch(alerts[:])
	copy(dst, alerts[:])
}

// appendKeys appends the key of each "labels" object in json, until keys is full.
func appendKeys(keys []uint64, json []byte) []uint64 {
	for len(keys) < cap(keys) {
		at := bytes.IndexByte(json, '{')
		if at < 0 {
			break
		}
		size := 0
		if bytes.HasSuffix(json[:at], []byte(`"labels":`)) {
			var key uint64
			key, size = jsonKey(json[at+1:])
			keys = append(keys, key)
		}
		json = json[at+1+size:]
	}
	return keys
}
