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
type pageCache struct {
	snapshotMu sync.Mutex // guards last, and is held while the groups are read
	// last is nil at first, and after a change made through this UI.
	last *snapshot

	mu sync.Mutex // guards pages
	// pages is keyed by query and role, and has at most maxCachedPages entries.
	pages map[string]*cacheEntry
}

// snapshot holds the groups at one moment. It is immutable.
type snapshot struct {
	groups []dispatcher.GroupView
	// rev is Services.Revision before the groups were read, and took is the duration of the read.
	rev  uint64
	at   time.Time
	took time.Duration
}

// cacheEntry holds the latest page for one key.
type cacheEntry struct {
	renderMu sync.Mutex // held while last is checked and replaced
	last     atomic.Pointer[cachedPage]
}

// cachedPage is a page rendered from the snapshot taken at the given time. It is immutable.
type cachedPage struct {
	page renderedPage
	at   time.Time
	// clusterState is the other input of the page: the cluster's health and nodes.
	clusterState string
}

const (
	maxCachedPages = 16
	// A snapshot is reused for minAge even after a change, and for maxAge without one. maxAge is
	// needed because silences and alerts also expire with time.
	minAge = 500 * time.Millisecond
	maxAge = 5 * time.Second
)

// currentSnapshot returns the cached groups, and reads them again if they are too old.
func (u *UI) currentSnapshot() *snapshot {
	s := &u.cache
	s.snapshotMu.Lock()
	defer s.snapshotMu.Unlock()
	rev := u.svc.Revision()
	if last := s.last; last != nil {
		if age := time.Since(last.at); age < max(minAge, 5*last.took) || rev == last.rev && age < maxAge {
			return last
		}
	}
	began := time.Now()
	groups := u.svc.Dispatcher.Groups(dispatcher.GroupFilter{})
	s.last = &snapshot{groups: groups, rev: rev, at: began, took: time.Since(began)}
	return s.last
}

// page returns the page for key, and renders it again if the snapshot or clusterState has changed.
// While the page is being rendered, other callers get the previous page if it is recent, because
// waiting callers would use up --web.get-concurrency.
func (s *pageCache) page(key, clusterState string, getSnapshot func() *snapshot, render func(*snapshot) ([]byte, error)) (*renderedPage, error) {
	s.mu.Lock()
	p := s.pages[key]
	if p == nil {
		if s.pages == nil || len(s.pages) >= maxCachedPages {
			s.pages = map[string]*cacheEntry{}
		}
		p = &cacheEntry{}
		s.pages[key] = p
	}
	s.mu.Unlock()
	if !p.renderMu.TryLock() {
		if e := p.last.Load(); e != nil && time.Since(e.at) < 2*maxAge {
			return &e.page, nil
		}
		p.renderMu.Lock()
	}
	defer p.renderMu.Unlock()
	snap := getSnapshot()
	if e := p.last.Load(); e != nil && e.at.Equal(snap.at) && e.clusterState == clusterState {
		return &e.page, nil
	}
	body, err := render(snap)
	if err != nil {
		return nil, err
	}
	e := &cachedPage{renderedPage{body, computeETag(body)}, snap.at, clusterState}
	p.last.Store(e)
	return &e.page, nil
}

// userPlaceholder stands for the user in the footer of a cached page, so that signed-in users can
// share it.
const userPlaceholder = "(user)"

// withUser returns a copy of a cached page with user in its footer.
func (m *renderedPage) withUser(user string) *renderedPage {
	footer := bytes.LastIndex(m.body, []byte("<footer>"))
	if footer < 0 {
		return m
	}
	named := bytes.Replace(m.body[footer:], []byte(userPlaceholder), []byte(html.EscapeString(user)), 1)
	return &renderedPage{slices.Concat(m.body[:footer], named), m.etag}
}

// invalidate empties the cache, so that a user sees their own change at once.
func (s *pageCache) invalidate() {
	s.snapshotMu.Lock()
	defer s.snapshotMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.pages = nil, nil
}
