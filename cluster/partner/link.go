package partner

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Raft is the part of consensus.Raft that a Link uses.
type Raft interface {
	IsLeader() bool
	Propose(context.Context, ...command.Command) ([]command.Result, error)
}

// Options configures a Link. All fields are required.
type Options struct {
	Self   model.NodeID
	Raft   Raft
	Quorum func() model.Quorum
	Now    func() time.Time
	View   func() *fsm.View
	// Shared reports whether both clusters send for a key. Other keys are not reported.
	Shared func(model.DeliveryKey) bool
	Logger *slog.Logger
}

// Config describes the partner. It must not be modified after it is passed to SetConfig.
type Config struct {
	Name string
	// URLs lists the report endpoints of the partner's nodes. At least one is required.
	URLs   []string
	Client *http.Client
	// Terms holds this cluster's terms.
	Terms Terms
}

// Link is one node's connection to the partner cluster. It is safe for concurrent use.
type Link struct {
	opts    Options
	current atomic.Pointer[session] // nil without a partner
	wake    chan struct{}

	mu sync.Mutex // guards the fields below
	// own caches the reported state for ownView. reports counts the calls of Report.
	own     *state
	ownView *fsm.View
	reports int
}

// session lasts as long as the configuration names the same partner.
type session struct {
	began  time.Time
	config atomic.Pointer[Config]
	theirs atomic.Pointer[replica]
	// failure is the error of the last exchange, or nil if it succeeded.
	failure atomic.Pointer[string]
	// next is the index of the URL to try first. Only Run uses it.
	next int
}

// New returns a Link without a partner.
func New(opts Options) *Link { return &Link{opts: opts, wake: make(chan struct{}, 1)} }

// SetConfig sets the partner, or removes it if c is nil. It must not be called concurrently.
func (l *Link) SetConfig(c *Config) {
	s := l.current.Load()
	if c == nil {
		l.current.Store(nil)
		return
	}
	if s == nil || s.config.Load().Name != c.Name {
		s = &session{began: time.Now()}
		s.theirs.Store(&replica{})
	}
	s.config.Store(c)
	l.current.Store(s)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// pollInterval is the delay between two exchanges.
const pollInterval = time.Second

// Run fetches and merges the partner's reports until ctx is canceled.
func (l *Link) Run(ctx context.Context) error {
	for {
		var next <-chan time.Time
		if s := l.current.Load(); s != nil {
			more := l.exchange(ctx, s)
			if l.merge(ctx, s); more {
				next = time.After(pollInterval / 20)
			} else {
				next = time.After(pollInterval)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-l.wake:
		case <-next:
		}
	}
}

// Limits on one proposal. Remaining changes follow after the next exchange.
const (
	maxMergeCommands = 2048
	maxMergeBytes    = 1 << 20
	mergeTimeout     = 3 * time.Second
)

// merge proposes the partner's changes, if this node is the leader.
func (l *Link) merge(ctx context.Context, s *session) {
	if !l.opts.Raft.IsLeader() {
		return
	}
	var batch []command.Command
	size, now := 0, model.MillisOf(l.opts.Now())
	for c := range s.theirs.Load().changes(l.opts.View(), now) {
		l.sign(c, s.config.Load().Name)
		encoded, err := command.Encode(command.Envelope{Stamp: now, Commands: c})
		if err != nil {
			l.opts.Logger.Debug("Skipped invalid change from partner", "err", err)
			continue
		}
		if batch, size = append(batch, c...), size+len(encoded); len(batch) >= maxMergeCommands || size >= maxMergeBytes {
			break
		}
	}
	if len(batch) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	if _, err := l.opts.Raft.Propose(ctx, batch...); err != nil {
		l.opts.Logger.Debug("Changes from partner not merged yet", "count", len(batch), "err", err)
	}
}

// sign sets the partner as the actor of the audited commands in c.
func (l *Link) sign(c change, name string) {
	for i := range c {
		if _, ok := c[i].(command.Signed); ok {
			var token model.Token
			rand.Read(token[:]) // never fails
			c[i] = command.SignedBy(model.Actor{Name: "partner:" + name}, l.opts.Self, token, c[i])
		}
	}
}

// ErrNoQuorum means that this node cannot report because it has no quorum.
var ErrNoQuorum = errors.New("this node has no quorum, so its ledger may be incomplete")

// Report returns the buckets whose checksums differ from sums. It returns ErrNoQuorum.
func (l *Link) Report(sums []byte) (*Report, error) {
	v := l.opts.View()
	if !l.opts.Quorum().Held || v.Cluster() == "" {
		return nil, ErrNoQuorum
	}
	r := &Report{Cluster: v.Cluster(), Now: model.MillisOf(l.opts.Now())}
	if s := l.current.Load(); s != nil {
		r.Terms = s.config.Load().Terms
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ownView != v {
		l.own, l.ownView = stateOf(v, l.opts.Shared), v
	}
	l.reports++
	r.Buckets, r.More = l.own.differing(sums, l.reports%bucketCount)
	return r, nil
}

// LastContact returns the time of the partner's last report, with a monotonic reading. Until the
// partner's state has been fetched completely once, it returns the time at which polling began, and
// false.
func (l *Link) LastContact() (at time.Time, ever bool) {
	s := l.current.Load()
	if s == nil {
		return time.Time{}, false
	}
	if r := s.theirs.Load(); r.complete {
		return r.lastContact, true
	}
	return s.began, false
}

// find returns the partner's state and its entry for key. The entry is nil if there is none.
func (l *Link) find(key model.DeliveryKey) (*replica, *reportedEntry) {
	s := l.current.Load()
	if s == nil {
		return nil, nil
	}
	r := s.theirs.Load()
	return r, r.state.find(key)
}

// IsFailing reports whether the partner's last attempt for key failed.
func (l *Link) IsFailing(key model.DeliveryKey) bool {
	_, s := l.find(key)
	return s != nil && s.Failing
}

// Overlay returns the partner's notification for key, unless it is already in the ledger.
func (l *Link) Overlay(key model.DeliveryKey) (model.Overlay, bool) {
	r, s := l.find(key)
	if s == nil {
		return model.Overlay{}, false
	}
	return r.overlay(l.opts.View(), s)
}

// Status returns the link's status, without the group count, and the partner's terms. The status is
// nil if there is no partner.
func (l *Link) Status() (*model.PartnerStatus, Terms) {
	s := l.current.Load()
	if s == nil {
		return nil, Terms{}
	}
	r := s.theirs.Load()
	status := &model.PartnerStatus{Name: s.config.Load().Name, ClockAhead: r.clockAhead.Seconds()}
	if r.complete {
		status.LastContact = model.At(l.opts.Now().Add(-time.Since(r.lastContact)))
	}
	if failure := s.failure.Load(); failure != nil {
		status.Error = *failure
	}
	return status, r.terms
}

const (
	// fetchTimeout limits one request, and maxReportBytes limits its response.
	fetchTimeout   = 3 * time.Second
	maxReportBytes = 32 << 20
)

var (
	errToken = errors.New("the token was refused; it must have the partner role")
	errSelf  = errors.New("the partner has this cluster's own ID")
)

// exchange tries the partner's nodes in turn, starting with the last one that responded. It reports
// whether the report was incomplete.
func (l *Link) exchange(ctx context.Context, s *session) (more bool) {
	c, old := s.config.Load(), s.theirs.Load()
	var failures []string
	for range c.URLs {
		address := c.URLs[s.next%len(c.URLs)]
		report, err := fetch(ctx, c.Client, address, old.state.sums())
		if err == nil && report.Cluster == l.opts.View().Cluster() {
			err = errSelf
		}
		if err == nil {
			s.theirs.Store(old.with(report, l.opts.Now()))
			if s.failure.Swap(nil) != nil {
				l.opts.Logger.Info("Partner is reachable again", "partner", c.Name)
			}
			return report.More
		}
		failures = append(failures, hostOf(address)+": "+err.Error())
		s.next++
	}
	failure := strings.Join(failures, "; ")
	if s.failure.Swap(&failure) == nil && ctx.Err() == nil {
		l.opts.Logger.Warn("Partner is unreachable", "partner", c.Name, "err", failure)
	}
	return false
}

func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Host
}

// fetch requests a report from one node. Errors never include the response body, which may echo the
// token.
func fetch(ctx context.Context, client *http.Client, address string, sums []byte) (*Report, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"?sums="+base64.RawURLEncoding.EncodeToString(sums), nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // always a *url.Error, which only adds the URL
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxReportBytes))
	var report Report
	switch {
	case resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden:
		return nil, errToken
	case resp.StatusCode == http.StatusServiceUnavailable:
		return nil, errors.New("status 503; the node may have no quorum")
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("unexpected status %d", resp.StatusCode)
	case err != nil:
		return nil, fmt.Errorf("read the report: %w", err)
	case json.Unmarshal(text, &report) != nil || report.Cluster == "":
		return nil, errors.New("the response is not a Tocsin report")
	}
	return &report, nil
}

// with returns a copy of r updated with a report that arrived at now.
func (r *replica) with(report *Report, now time.Time) *replica {
	next := &replica{cluster: report.Cluster, terms: report.Terms, lastContact: time.Now()}
	if r.cluster == report.Cluster || r.cluster == "" {
		next.state, next.complete = r.state, r.complete || !report.More
	}
	for i := range next.state {
		if b := report.Buckets[i]; b != nil {
			next.state[i] = *b
		}
	}
	if ahead := report.Now.Time().Sub(now); ahead.Abs() > fetchTimeout {
		next.clockAhead = ahead
	}
	return next
}
