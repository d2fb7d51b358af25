package ui

import (
	"bytes"
	"html"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher"
)

// pageCache shares groups and rendered pages between browsers, since every open page polls. The
// groups are read again only after a change, and never so often that it takes more than a fifth of
// one CPU.
type shared struct {
	looking sync.Mutex // guards last, and is held while the groups are read
	// last is nil at first, and after a change made through this UI.
	last *snapshot

	mu sync.Mutex // guards pages
	// pages is keyed by query and role, and has at most maxCachedPages entries.
	pages map[string]*madePage
}

// snapshot holds the groups at one moment. It is immutable.
type snapshot struct {
	groups []dispatcher.GroupView
	// rev is Options.Revision before the groups were read, and took is the duration of the read.
	rev  uint64
	at   time.Time
	took time.Duration
}

// cacheEntry holds the latest page for one key.
type madePage struct {
	making sync.Mutex // held while last is checked and replaced
	last   atomic.Pointer[edition]
}

// cachedPage is a page rendered from the snapshot taken at the given time. It is immutable.
type edition struct {
	page made
	at   time.Time
	// clusterState is the other input of the page: the cluster's health and nodes.
	rest string
}

const (
	maxShared = 16
	// A snapshot is reused for minAge even after a change, and for maxAge without one. maxAge is
	// needed because silences and alerts also expire with time.
	minAge = 500 * time.Millisecond
	maxAge = 5 * time.Second
)

// currentSnapshot returns the cached groups, and reads them again if they are too old.
func (p *Pages) look() *snapshot {
	s := &p.shared
	s.looking.Lock()
	defer s.looking.Unlock()
	rev := p.opts.Revision()
	if l := s.last; l != nil {
		if age := time.Since(l.at); age < max(minAge, 5*l.took) || rev == l.rev && age < maxAge {
			return l
		}
	}
	began := time.Now()
	groups := p.opts.Dispatcher.Groups(dispatcher.GroupFilter{})
	s.last = &snapshot{groups: groups, rev: rev, at: began, took: time.Since(began)}
	return s.last
}

// page returns the page for key, and renders it again if the snapshot or clusterState has changed.
// While it is being rendered, other callers get the previous page if that is recent. If they
// waited, they would use up --web.get-concurrency.
func (s *shared) page(key, rest string, look func() *snapshot, render func(*snapshot) ([]byte, error)) (*made, error) {
	s.mu.Lock()
	p := s.pages[key]
	if p == nil {
		if s.pages == nil || len(s.pages) >= maxShared {
			s.pages = map[string]*madePage{}
		}
		p = &madePage{}
		s.pages[key] = p
	}
	s.mu.Unlock()
	if !p.making.TryLock() {
		if e := p.last.Load(); e != nil && time.Since(e.at) < 2*maxAge {
			return &e.page, nil
		}
		p.making.Lock()
	}
	defer p.making.Unlock()
	now := look()
	if e := p.last.Load(); e != nil && e.at.Equal(now.at) && e.rest == rest {
		return &e.page, nil
	}
	body, err := render(now)
	if err != nil {
		return nil, err
	}
	e := &edition{made{body, tagOf(body)}, now.at, rest}
	p.last.Store(e)
	return &e.page, nil
}

// userPlaceholder stands for the user in the footer of a cached page, so that signed-in users can
// share it.
const anyUser = "(user)"

// withUser returns a copy of a cached page with user in its footer.
func (m *made) seenBy(user string) *made {
	footer := bytes.LastIndex(m.body, []byte("<footer>"))
	if footer < 0 {
		return m
	}
	named := bytes.Replace(m.body[footer:], []byte(anyUser), []byte(html.EscapeString(user)), 1)
	return &made{slices.Concat(m.body[:footer], named), m.tag}
}

// invalidate empties the cache, so that a user sees their own change at once.
func (s *shared) forget() {
	s.looking.Lock()
	defer s.looking.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.pages = nil, nil
}
