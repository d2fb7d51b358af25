package access

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"tocsin/httpapi/apitypes"
)

// PostsWindow is how long a PosterLog remembers an address after its last request. Prometheus
// reposts firing alerts within this time.
const PostsWindow = 5 * time.Minute

// maxPosters limits the size of a posterSet. A full set evicts the least recently seen address.
const maxPosters = 64

// PosterLog tracks, in memory, the posters whose requests were rejected. A poster is an address that
// posts alerts to this node. A nil *PosterLog records nothing. It is safe for concurrent use.
type PosterLog struct {
	now func() time.Time

	mu          sync.Mutex
	refused     posterSet            // guarded by mu
	lastRefused apitypes.AlertSender // guarded by mu
}

// NewPosterLog returns an empty log. If now is nil, it uses time.Now.
func NewPosterLog(now func() time.Time) *PosterLog {
	if now == nil {
		now = time.Now
	}
	return &PosterLog{now: now, refused: posterSet{}}
}

// Refused returns the posters whose requests were rejected, newest first.
func (p *PosterLog) Refused() []apitypes.AlertSender {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused.list(p.now())
}

// LastRefused returns the time and the address of the latest rejected request, even if it is older
// than PostsWindow. The time is zero if no request was rejected.
func (p *PosterLog) LastRefused() (at time.Time, address string) {
	if p == nil {
		return time.Time{}, ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastRefused.Last, p.lastRefused.Address
}

func (p *PosterLog) recordRejected(address, reason string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastRefused = apitypes.AlertSender{Address: address, Reason: reason, Last: p.now()}
	p.refused.record(p.lastRefused)
}

// Requests are counted in time buckets.
const (
	postBuckets = 5
	bucketWidth = PostsWindow / postBuckets
)

// postCounter counts the recent requests of one address.
type postCounter struct {
	poster apitypes.AlertSender
	// bucket is the number of the newest bucket, counted from the Unix epoch.
	bucket int64
	// counts is a ring buffer, indexed by bucket number modulo postBuckets.
	counts [postBuckets]int
}

// posterSet holds at most maxPosters counters, by address.
type posterSet map[string]*postCounter

func (p posterSet) record(x apitypes.AlertSender) {
	t := p[x.Address]
	if t == nil {
		p.evictIfFull()
		t = &postCounter{}
		p[x.Address] = t
	}
	t.poster = x
	t.advance(x.Last)
	t.counts[t.bucket%postBuckets]++
}

func (p posterSet) evictIfFull() {
	if len(p) < maxPosters {
		return
	}
	var oldest *postCounter
	for _, t := range p {
		if oldest == nil || t.poster.Last.Before(oldest.poster.Last) {
			oldest = t
		}
	}
	delete(p, oldest.poster.Address)
}

// list returns the posters seen within the last PostsWindow, and deletes the older posters.
func (p posterSet) list(now time.Time) []apitypes.AlertSender {
	var out []apitypes.AlertSender
	for address, t := range p {
		t.advance(now)
		if now.Sub(t.poster.Last) >= PostsWindow {
			delete(p, address)
			continue
		}
		x := t.poster
		for _, n := range t.counts {
			x.Posts += n
		}
		x.Posts = max(1, x.Posts) // the latest request may be in the bucket that was just dropped
		out = append(out, x)
	}
	slices.SortFunc(out, func(a, b apitypes.AlertSender) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.Address, b.Address))
	})
	return out
}

// advance clears the buckets that have left the window. If the clock was set back, the current
// bucket stays in use.
func (t *postCounter) advance(now time.Time) {
	bucket := now.UnixNano() / int64(bucketWidth)
	if bucket-t.bucket >= postBuckets {
		t.counts = [postBuckets]int{}
		t.bucket = bucket
	}
	for t.bucket < bucket {
		t.bucket++
		t.counts[t.bucket%postBuckets] = 0
	}
}
