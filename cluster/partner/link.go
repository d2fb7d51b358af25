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

// Options are what a Link works with. All are required.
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

// Config says who the partner is. Immutable.
type Config struct {
	Name string
	// URLs are those of the reports of its nodes, at least one.
	URLs   []string
	Client *http.Client
	// Terms are this cluster's.
	Terms Terms
}

// Link is one node's connection to the partner cluster. It is safe for concurrent use.
type Link struct {
	opts    Options
	current atomic.Pointer[session] // nil without a partner
	wake    chan struct{}

	mu sync.Mutex // guards what follows
	// own is what is reported of ownOf. turn counts the reports.
	own   *state
	ownOf *fsm.View
	turn  int
}

// session lasts as long as the configuration names the same partner.
type session struct {
	began  time.Time
	config atomic.Pointer[Config]
	theirs atomic.Pointer[replica]
	// failure is why the last exchange failed; nil if it did not.
	failure atomic.Pointer[string]
	// next is the URL to ask first. It belongs to Run.
	next int
}

// New makes a Link that has no partner yet.
func New(opts Options) *Link { return &Link{opts: opts, wake: make(chan struct{}, 1)} }

// Use sets the partner; nil for none. Calls must not overlap.
func (l *Link) Use(c *Config) {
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

// interval is the time between two exchanges.
const interval = time.Second

// Run fetches the partner's reports and merges them until ctx ends.
func (l *Link) Run(ctx context.Context) error {
	for {
		var next <-chan time.Time
		if s := l.current.Load(); s != nil {
			more := l.exchange(ctx, s)
			if l.merge(ctx, s); more {
				next = time.After(interval / 20)
			} else {
				next = time.After(interval)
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

// The bounds of one proposal. What does not fit follows after the next exchange.
const (
	mergeCommands = 2048
	mergeBytes    = 1 << 20
	mergeTimeout  = 3 * time.Second
)

// merge proposes what the cluster lacks, if this node leads it.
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
			l.opts.Logger.Debug("a change of the partner is not valid and is skipped", "err", err)
			continue
		}
		if batch, size = append(batch, c...), size+len(encoded); len(batch) >= mergeCommands || size >= mergeBytes {
			break
		}
	}
	if len(batch) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	if _, err := l.opts.Raft.Propose(ctx, batch...); err != nil {
		l.opts.Logger.Debug("changes of the partner are not merged yet", "count", len(batch), "err", err)
	}
}

// sign puts the partner's name under the commands that go into the audit.
func (l *Link) sign(c change, name string) {
	for i := range c {
		if _, ok := c[i].(command.Signed); ok {
			var token model.Token
			rand.Read(token[:]) // never fails
			c[i] = command.SignedBy(model.Actor{Name: "partner:" + name}, l.opts.Self, token, c[i])
		}
	}
}

// ErrNoQuorum is why a node does not report.
var ErrNoQuorum = errors.New("this node has no quorum, so it does not know all that was sent")

// Report answers a partner that has the buckets with these sums. Error: ErrNoQuorum.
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
	if l.ownOf != v {
		l.own, l.ownOf = stateOf(v, l.opts.Shared), v
	}
	l.turn++
	r.Buckets, r.More = l.own.differing(sums, l.turn%bucketCount)
	return r, nil
}

// Heard returns when the partner was last heard, by the monotonic clock. Until all of its state
// was fetched once it returns when this node began to ask, and false.
func (l *Link) Heard() (at time.Time, ever bool) {
	s := l.current.Load()
	if s == nil {
		return time.Time{}, false
	}
	if r := s.theirs.Load(); r.whole {
		return r.heard, true
	}
	return s.began, false
}

// find returns the partner's entry of a key; nil if it has none.
func (l *Link) find(key model.DeliveryKey) (*replica, *sent) {
	s := l.current.Load()
	if s == nil {
		return nil, nil
	}
	r := s.theirs.Load()
	return r, r.find(key)
}

// Failing reports whether the partner's last try for the key has failed.
func (l *Link) Failing(key model.DeliveryKey) bool {
	_, s := l.find(key)
	return s != nil && s.Failing
}

// Overlay returns what the partner has sent for the key, if that is not in the ledger yet.
func (l *Link) Overlay(key model.DeliveryKey) (model.Overlay, bool) {
	r, s := l.find(key)
	if s == nil {
		return model.Overlay{}, false
	}
	return r.overlay(l.opts.View(), s)
}

// Status returns how the link stands, without the count of groups, and the partner's terms; nil
// without a partner.
func (l *Link) Status() (*model.PartnerStatus, Terms) {
	s := l.current.Load()
	if s == nil {
		return nil, Terms{}
	}
	r := s.theirs.Load()
	status := &model.PartnerStatus{Name: s.config.Load().Name, ClockAhead: r.ahead.Seconds()}
	if r.whole {
		status.LastContact = model.At(l.opts.Now().Add(-time.Since(r.heard)))
	}
	if failure := s.failure.Load(); failure != nil {
		status.Error = *failure
	}
	return status, r.terms
}

const (
	// fetchTimeout bounds one request, maxReportBytes its answer.
	fetchTimeout   = 3 * time.Second
	maxReportBytes = 32 << 20
)

var (
	errToken = errors.New("the token is refused: it needs one of the role partner")
	errSelf  = errors.New("it has this cluster's own ID")
)

// exchange asks the partner's nodes in turn until one answers, first the one that answered last.
// It reports whether that one has more.
func (l *Link) exchange(ctx context.Context, s *session) (more bool) {
	c, old := s.config.Load(), s.theirs.Load()
	var failures []string
	for range c.URLs {
		address := c.URLs[s.next%len(c.URLs)]
		report, err := fetch(ctx, c.Client, address, old.sums())
		if err == nil && report.Cluster == l.opts.View().Cluster() {
			err = errSelf
		}
		if err == nil {
			s.theirs.Store(old.with(report, l.opts.Now()))
			if s.failure.Swap(nil) != nil {
				l.opts.Logger.Info("the partner is heard again", "partner", c.Name)
			}
			return report.More
		}
		failures = append(failures, hostOf(address)+": "+err.Error())
		s.next++
	}
	failure := strings.Join(failures, "; ")
	if s.failure.Swap(&failure) == nil && ctx.Err() == nil {
		l.opts.Logger.Warn("the partner is not heard", "partner", c.Name, "err", failure)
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

// fetch asks one node. Errors have nothing of the answer's body, which may repeat the token.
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
		return nil, errors.New("it answers 503, as a node without a quorum does")
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("it answers %d", resp.StatusCode)
	case err != nil:
		return nil, fmt.Errorf("read the report: %w", err)
	case json.Unmarshal(text, &report) != nil || report.Cluster == "":
		return nil, errors.New("its answer is no report of a Tocsin cluster")
	}
	return &report, nil
}

// with returns the replica after a report that came at now.
func (r *replica) with(report *Report, now time.Time) *replica {
	next := &replica{cluster: report.Cluster, terms: report.Terms, heard: time.Now()}
	if r.cluster == report.Cluster || r.cluster == "" {
		next.state, next.whole = r.state, r.whole || !report.More
	}
	for i := range next.state {
		if b := report.Buckets[i]; b != nil {
			next.state[i] = *b
		}
	}
	if ahead := report.Now.Time().Sub(now); ahead.Abs() > fetchTimeout {
		next.ahead = ahead
	}
	return next
}
