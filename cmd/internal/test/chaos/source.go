//go:build linux

package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

// The sources mimic Prometheus. Untyped times are in seconds.
const (
	// validity is how long a posted alert stays valid, as with Prometheus's defaults. A shorter time
	// would expire the alerts of a frozen node, which would then report them as resolved.
	validity = 240.0
	// resolvedRepostPeriod is how long a source keeps reposting an alert after it has resolved.
	resolvedRepostPeriod = 900.0
	postTimeout          = 10 * time.Second
	// maxQueued limits the alerts queued per target. The oldest are dropped.
	maxQueued = 10000
	// batchSize limits the alerts per request.
	batchSize = 256
)

// Source sends alerts like Prometheus. It repeatedly posts firing and resolved alerts to every
// target. Failed requests are not retried.
type Source struct {
	alerts    []AlertTimeline
	repost    float64 // see Timing.Repost
	startTime time.Time
	targets   []*target
	sent      []sentState
}

// sentState is the last posted state of an alert.
type sentState struct {
	at           float64
	begun, ended int
}

// Post is one request of a source.
type Post struct {
	// At is when the request was sent, in seconds from the start of the run.
	At float64
	// Node is the name of the target.
	Node string
	Took time.Duration
	// Code is the status of the response, or 0 if there was none.
	Code int
}

// target is a node, load balancer or control server that a source posts to.
type target struct {
	name, url string
	client    *http.Client
	wake      chan struct{} // signals that the queue is not empty

	mu    sync.Mutex
	queue []postable
	posts []Post
}

// newSource returns a source on a host. Each target is a name and a URL.
func newSource(h *Host, alerts []AlertTimeline, repost float64, startTime time.Time, targets [][2]string) *Source {
	s := &Source{alerts: alerts, repost: repost, startTime: startTime, sent: make([]sentState, len(alerts))}
	for _, t := range targets {
		s.targets = append(s.targets, &target{
			name:   t[0],
			url:    t[1] + "/api/v2/alerts",
			client: &http.Client{Timeout: postTimeout, Transport: &http.Transport{DialContext: h.Dial, MaxIdleConnsPerHost: 2}},
			wake:   make(chan struct{}, 1),
		})
	}
	return s
}

// run sends alerts until ctx is done.
func (s *Source) run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, t := range s.targets {
		wg.Go(func() { t.run(ctx, s.startTime) })
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			wg.Wait()
			return
		case <-tick.C:
			if alerts := s.due(time.Since(s.startTime).Seconds()); alerts != nil {
				for _, t := range s.targets {
					t.push(alerts)
				}
			}
		}
	}
}

// postable is the API form of an alert.
type postable struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL"`
}

// due returns the alerts to send now, and marks them as sent.
func (s *Source) due(now float64) []postable {
	var out []postable
	for i, a := range s.alerts {
		begun, ended := a.transitions(now)
		last := &s.sent[i]
		changed := begun != last.begun || ended != last.ended
		if begun == 0 || !changed && now < last.at+s.repost {
			continue
		}
		span := a.Firing[begun-1]
		until := now + validity
		if ended == begun {
			until = span.To
			if now > until+resolvedRepostPeriod {
				continue
			}
		}
		*last = sentState{now, begun, ended}
		labels := map[string]string{"alertname": a.Group, "instance": a.Instance, "job": "chaos"}
		if a.FiringOnly {
			labels["send_resolved"] = "false"
		}
		out = append(out, postable{
			Labels:       labels,
			Annotations:  map[string]string{"summary": a.Group + " is on fire"},
			StartsAt:     s.timeAt(span.From),
			EndsAt:       s.timeAt(until),
			GeneratorURL: "http://prometheus.test/graph",
		})
	}
	return out
}

func (s *Source) timeAt(at float64) time.Time {
	return s.startTime.Add(seconds(at)).Round(time.Millisecond).UTC()
}

// posts returns all requests so far, in order of time.
func (s *Source) posts() []Post {
	var out []Post
	for _, t := range s.targets {
		t.mu.Lock()
		out = append(out, t.posts...)
		t.mu.Unlock()
	}
	slices.SortFunc(out, func(a, b Post) int { return int((a.At - b.At) * 1e6) })
	return out
}

// push queues alerts; the oldest are dropped when there are too many.
func (t *target) push(alerts []postable) {
	t.mu.Lock()
	t.queue = append(t.queue, alerts...)
	t.queue = t.queue[max(0, len(t.queue)-maxQueued):]
	t.mu.Unlock()
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// pop removes the oldest batch from the queue and returns it as JSON, or nil if the queue is empty.
func (t *target) pop() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := min(len(t.queue), batchSize)
	if n == 0 {
		return nil
	}
	body, err := json.Marshal(t.queue[:n])
	if err != nil {
		panic("BUG: encode alerts: " + err.Error())
	}
	t.queue = t.queue[n:]
	return body
}

func (t *target) run(ctx context.Context, startTime time.Time) {
	defer t.client.CloseIdleConnections()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
		}
		for body := t.pop(); body != nil && ctx.Err() == nil; body = t.pop() {
			at := time.Now()
			code := t.post(ctx, body)
			if ctx.Err() != nil {
				return // the end of the run canceled the request
			}
			t.mu.Lock()
			t.posts = append(t.posts, Post{At: at.Sub(startTime).Seconds(), Node: t.name, Took: time.Since(at), Code: code})
			t.mu.Unlock()
		}
	}
}

// post sends a batch and returns the status code, or 0 if there is no response.
func (t *target) post(ctx context.Context, body []byte) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, t.url, bytes.NewReader(body))
	if err != nil {
		return 0
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := t.client.Do(req)
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, 1<<20)) // drain, so that the connection is reused
	return res.StatusCode
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
