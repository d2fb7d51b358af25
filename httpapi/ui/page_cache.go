package ui

import (
	"bytes"
	"html"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher"
)

// pageCache shares groups and rendered pages between browsers, because every open page polls the
// node. It reads the groups again after a change, or when they reach maxAge. It spaces out the
// reads so that they use at most a fifth of one CPU.
type pageCache struct {
	snapshotMu sync.Mutex // guards latest, and is held while the groups are read
	// latest is the most recent snapshot. It is nil until the first read, and after a change made
	// through this UI.
	latest *snapshot

	mu sync.Mutex // guards pages
	// pages has at most maxCachedPages entries.
	pages map[pageKey]*cacheEntry
}

// pageKey identifies the requests that get the same page.
type pageKey struct {
	template, query string
	audience        audience
}

// snapshot holds the groups at one moment. It is immutable.
type snapshot struct {
	groups []dispatcher.GroupView
	// commonLabels and critical read all alerts, so they are computed once.
	commonLabels func() []string
	critical     func() map[routedGroup]bool
	// rev is the value of Services.Revision just before the groups were read.
	rev  uint64
	at   time.Time
	took time.Duration
}

// cacheEntry holds the latest page for one key.
type cacheEntry struct {
	renderMu sync.Mutex // held while latest is checked and replaced
	latest   atomic.Pointer[cachedPage]
	usedAt   time.Time // guarded by pageCache.mu
}

// cachedPage is a rendered page and the inputs that it was rendered from. It is immutable.
type cachedPage struct {
	page *renderedPage
	at   time.Time // identifies the snapshot
	// clusterState encodes the cluster's health and nodes, which the page also shows.
	clusterState string
}

const (
	// Each team has its own list and wall board, and each open group and search has a page.
	maxCachedPages = 128
	// A snapshot is reused for at least minAge, even after a change. It is replaced after maxAge
	// even if nothing changed, because silences and alerts also expire with time.
	minAge = 500 * time.Millisecond
	maxAge = 5 * time.Second
)

// currentSnapshot returns the cached groups, and reads them again if they are too old.
func (u *UI) currentSnapshot() *snapshot {
	s := &u.cache
	s.snapshotMu.Lock()
	defer s.snapshotMu.Unlock()
	rev := u.svc.Revision()
	if last := s.latest; last != nil {
		if age := time.Since(last.at); age < max(minAge, 5*last.took) || rev == last.rev && age < maxAge {
			return last
		}
	}
	began := time.Now()
	groups := u.svc.Dispatcher.Groups(dispatcher.GroupFilter{})
	s.latest = &snapshot{groups: groups, rev: rev, at: began, took: time.Since(began)}
	s.latest.commonLabels = sync.OnceValue(func() []string { return commonLabels(groups) })
	s.latest.critical = sync.OnceValue(func() map[routedGroup]bool { return criticalGroups(groups) })
	return s.latest
}

// page returns the page for key, and renders it again if the snapshot or clusterState has changed.
// While one caller renders the page, other callers get the previous page if it is recent. If they
// waited instead, they would use up the slots of --web.get-concurrency.
func (s *pageCache) page(
	key pageKey, clusterState string, getSnapshot func() *snapshot, render func(*snapshot) (*renderedPage, error),
) (*renderedPage, error) {
	p := s.entry(key)
	if !p.renderMu.TryLock() {
		if e := p.latest.Load(); e != nil && time.Since(e.at) < 2*maxAge {
			return e.page, nil
		}
		p.renderMu.Lock()
	}
	defer p.renderMu.Unlock()
	snap := getSnapshot()
	if e := p.latest.Load(); e != nil && e.at.Equal(snap.at) && e.clusterState == clusterState {
		return e.page, nil
	}
	page, err := render(snap)
	if err != nil {
		return nil, err
	}
	p.latest.Store(&cachedPage{page, snap.at, clusterState})
	return page, nil
}

// entry returns the entry for key, which may be new.
func (s *pageCache) entry(key pageKey) *cacheEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A page that nobody polls would keep its snapshot in memory.
	maps.DeleteFunc(s.pages, func(_ pageKey, p *cacheEntry) bool { return time.Since(p.usedAt) > 2*maxAge })
	if s.pages == nil {
		s.pages = make(map[pageKey]*cacheEntry)
	}
	if s.pages[key] == nil {
		if len(s.pages) >= maxCachedPages {
			byUse := func(a, b pageKey) int { return s.pages[a].usedAt.Compare(s.pages[b].usedAt) }
			delete(s.pages, slices.MinFunc(slices.Collect(maps.Keys(s.pages)), byUse))
		}
		s.pages[key] = &cacheEntry{}
	}
	p := s.pages[key]
	p.usedAt = time.Now()
	return p
}

// userPlaceholder replaces the user's name in the footer of a cached page, so that different users
// can share the page.
const userPlaceholder = "(user)"

// withUser returns a copy of a cached page with the given user in its footer.
func (m *renderedPage) withUser(user string) *renderedPage {
	footer := bytes.LastIndex(m.tail, []byte("<footer>"))
	if footer < 0 {
		return m
	}
	named := bytes.Replace(m.tail[footer:], []byte(userPlaceholder), []byte(html.EscapeString(user)), 1)
	page := *m
	page.tail = slices.Concat(m.tail[:footer], named)
	page.etag = computeETag([]byte(m.etag + user)) // somebody else may have signed in from another tab
	return &page
}

// invalidate empties the cache, so that a user sees their own change at once.
func (s *pageCache) invalidate() {
	s.snapshotMu.Lock()
	defer s.snapshotMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest, s.pages = nil, nil
}
