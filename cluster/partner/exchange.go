package partner

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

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
			s.theirs.Store(old.with(report, l.opts.Cluster.Now()))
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
	if ahead := time.UnixMilli(int64(report.Now)).Sub(now); ahead.Abs() > fetchTimeout {
		next.ahead = ahead
	}
	return next
}
