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

// shared is what many browsers look at, made once for all of them. Every open page asks
// again and again. So the groups are looked at when something has changed, and never so
// often that it takes more than a fifth of one processor from the notifications.
type shared struct {
	looking sync.Mutex // guards last, and is held while groups are looked at
	// last is nil at first, and after a change that somebody made on a page here.
	last *snapshot

	mu sync.Mutex // guards pages
	// pages are by what was asked and what who asks may do; at most maxShared.
	pages map[string]*madePage
}

// snapshot is the groups at one moment. It is only read.
type snapshot struct {
	groups []dispatcher.GroupView
	// rev is Options.Revision before, took how long it took.
	rev  uint64
	at   time.Time
	took time.Duration
}

// madePage is the newest page of a key.
type madePage struct {
	making sync.Mutex // held by who checks it, and makes the next
	last   atomic.Pointer[edition]
}

// edition is a page of the groups as they were at a time. It is only read.
type edition struct {
	made
	at   time.Time
	rest string
}

const (
	maxShared = 16
	// minAge is how old the groups may be whatever has changed, maxAge if nothing has:
	// silences and alerts expire by time alone.
	minAge = 500 * time.Millisecond
	maxAge = 5 * time.Second
)

// look returns the groups, not older than they may be.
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

// page returns the page of a key as of now, and makes it if the last one is of other
// groups, or differs in rest. Meanwhile others get the last one if it is recent: waiting,
// they would fill --web.get-concurrency.
func (s *shared) page(key, rest string, look func() *snapshot, make func(*snapshot) ([]byte, error)) (*made, error) {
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
			return &e.made, nil
		}
		p.making.Lock()
	}
	defer p.making.Unlock()
	now := look()
	if e := p.last.Load(); e != nil && e.at.Equal(now.at) && e.rest == rest {
		return &e.made, nil
	}
	body, err := make(now)
	if err != nil {
		return nil, err
	}
	e := &edition{made{body, tagOf(body)}, now.at, rest}
	p.last.Store(e)
	return &e.made, nil
}

// anyUser stands in the footer of a shared page, so that people who are signed in share it, too.
const anyUser = "(user)"

// seenBy is a shared page with its reader in the footer.
func (m *made) seenBy(user string) *made {
	footer := bytes.LastIndex(m.body, []byte("<footer>"))
	if footer < 0 {
		return m
	}
	named := bytes.Replace(m.body[footer:], []byte(anyUser), []byte(html.EscapeString(user)), 1)
	return &made{slices.Concat(m.body[:footer], named), m.tag}
}

// forget is called after a change, so that who made it sees it at once.
func (s *shared) forget() {
	s.looking.Lock()
	defer s.looking.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.pages = nil, nil
}
