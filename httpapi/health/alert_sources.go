package health

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi/doctor"
)

// Sources tracks the clients that post alerts to this node. It is safe for concurrent use.
type Sources struct {
	mu   sync.Mutex // guards seen
	seen map[string]*doctor.Source
}

// maxSources limits the number of tracked sources. The least recently seen source is evicted.
const maxSources = 512

// NewSources returns an empty Sources.
func NewSources() *Sources { return &Sources{seen: make(map[string]*doctor.Source)} }

// Record counts one request. Any alert of the request can be passed as a, because they all come
// from the same source.
func (s *Sources) Record(a *alert.Alert, now time.Time) {
	name := hostOf(a.GeneratorURL)
	s.mu.Lock()
	defer s.mu.Unlock()
	source := s.seen[name]
	if source == nil {
		s.evictIfFull()
		source = &doctor.Source{Name: strings.Clone(name), First: now}
		s.seen[source.Name] = source
	}
	source.Posts++
	source.Last = now
}

func (s *Sources) evictIfFull() {
	if len(s.seen) < maxSources {
		return
	}
	var oldest *doctor.Source
	for _, source := range s.seen {
		if oldest == nil || source.Last.Before(oldest.Last) {
			oldest = source
		}
	}
	delete(s.seen, oldest.Name)
}

// List returns all sources, sorted by name.
func (s *Sources) List() []doctor.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []doctor.Source
	for _, source := range s.seen {
		out = append(out, *source)
	}
	slices.SortFunc(out, func(a, b doctor.Source) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// hostOf returns the host and port of a URL, or "" if it has none. Unlike url.Parse, it does not
// allocate.
func hostOf(url string) string {
	_, rest, ok := strings.Cut(url, "://")
	if !ok {
		return ""
	}
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		rest = rest[:i]
	}
	if i := strings.LastIndexByte(rest, '@'); i >= 0 {
		rest = rest[i+1:]
	}
	if len(rest) > 255 {
		return ""
	}
	return rest
}
