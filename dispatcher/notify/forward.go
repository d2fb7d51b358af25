package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	upstream "github.com/prometheus/alertmanager/notify"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// forwardType is the type of an integration that forwards, beside "webhook" and the others.
const forwardType = "forward"

// IsForward reports whether the integration of that identity forwards alerts to another
// cluster.
func IsForward(identity string) bool { return strings.HasPrefix(identity, forwardType+"/") }

// ForwardConfig says how alerts are posted to another cluster.
type ForwardConfig struct {
	// To are the base URLs of its nodes, at least one.
	To []*url.URL
	// Labels are added to alerts that lack them.
	Labels map[string]string
	// Valid is how long an alert fires there unless it is posted again.
	Valid time.Duration
	HTTP  commoncfg.HTTPClientConfig
}

// forwarder posts alerts as Prometheus does.
type forwarder struct {
	ForwardConfig
}

// SendResolved implements upstream.ResolvedSender.
func (*forwarder) SendResolved() bool { return true }

// BuildForward makes the integration by which a receiver forwards. Its identity depends on
// the labels alone: with other labels the target has other alerts, while a new address gets
// all of them at the next refresh.
func BuildForward(receiver string, f ForwardConfig, o Options) (*Integration, error) {
	sum := sha256.Sum256([]byte(alert.NewLabels(f.Labels).String()))
	i := &Integration{
		identity: fmt.Sprintf("%s/%x", forwardType, sum[:5]), receiver: receiver, metrics: o.Metrics, watched: true,
		logger:  cmp.Or(o.Logger, slog.New(slog.DiscardHandler)).With("receiver", receiver, "integration", forwardType),
		forward: &forwarder{f},
	}
	i.proxySecrets = proxySecretsOf(&f.HTTP)
	i.upstream = upstream.NewIntegration(nil, i.forward, forwardType, 0, receiver)
	d := newDialer(o)
	i.notifiers.build = func() (n *notifier, err error) {
		n = &notifier{conns: connections{dialer: d}}
		if n.client, err = commoncfg.NewClientFromConfig(f.HTTP, forwardType, commoncfg.WithDialContextFunc(n.conns.dial)); err != nil {
			return nil, err
		}
		// Only the addresses in the configuration may get the alerts.
		n.record(forwardType, &f.HTTP).redirects = false
		return n, nil
	}
	var err error
	if i.notifiers.current, err = i.notifiers.build(); err != nil {
		return nil, fmt.Errorf("build receiver %q: %w", receiver, err)
	}
	return i, nil
}

// ForwardTTL is how long a forwarded alert fires at the target unless it is posted again; 0 if
// the integration does not forward.
func (i *Integration) ForwardTTL() time.Duration {
	if i.forward == nil {
		return 0
	}
	return i.forward.Valid
}

const (
	// forwardBatch is how many alerts are in one request.
	forwardBatch = 256
	// forwardGrace is how long the other addresses may take once one has all alerts.
	forwardGrace = 2 * time.Second
)

// sendForward posts to all addresses at once. It succeeds if one of them takes the alerts;
// the others are named in the warning.
func (i *Integration) sendForward(ctx context.Context, m *Message) Result {
	f := i.forward
	alerts := f.postable(m)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make([]Result, len(f.To))
	startGrace := sync.OnceValue(func() *time.Timer { return time.AfterFunc(forwardGrace, cancel) })
	var posts sync.WaitGroup
	for n, to := range f.To {
		posts.Go(func() {
			results[n] = i.try(ctx, m, func(ctx context.Context) upstream.NotifyVerdict {
				retry, err := f.postAll(ctx, to, alerts)
				return verdictOf(retry, err, upstream.DefaultReason)
			})
			if results[n].Err == nil {
				startGrace()
			}
		})
	}
	posts.Wait()
	startGrace().Stop()
	r := f.joined(results)
	if r.Err == nil {
		i.metrics.forwardedNow(i)
	}
	return r
}

// joined makes one result of those of all addresses.
func (f *forwarder) joined(results []Result) Result {
	failed := results[0]
	var errs []string
	for n, r := range results {
		if r.Err != nil {
			errs = append(errs, f.To[n].Host+": "+r.Err.Error())
			failed.Unsent, failed.Retryable = failed.Unsent && r.Unsent, failed.Retryable || r.Retryable
		}
	}
	text := shortened(strings.Join(errs, "; "), model.MaxErrorBytes)
	if n := slices.IndexFunc(results, func(r Result) bool { return r.Err == nil }); n >= 0 {
		results[n].Warning = text
		return results[n]
	}
	// Alerts expire at the target during a long Retry-After.
	failed.Err, failed.RetryAfter = &failure{text: text}, 0
	return failed
}

// postableAlert is an alert in the body of POST /api/v2/alerts.
type postableAlert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations,omitempty"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
}

func (f *forwarder) postable(m *Message) []postableAlert {
	out := make([]postableAlert, len(m.Alerts))
	for n, t := range m.Alerts {
		a := t.Alert
		p := postableAlert{a.Labels.Map(), a.Annotations.Map(), alert.Time(a.StartsAt), m.Now.Add(f.Valid), a.GeneratorURL}
		for name, value := range f.Labels {
			p.Labels[name] = cmp.Or(p.Labels[name], value)
		}
		if t.Resolved {
			p.EndsAt = endOf(alert.Time(a.EndsAt), m.Now)
		}
		if p.StartsAt.After(p.EndsAt) { // the target would refuse it
			p.StartsAt = p.EndsAt
		}
		out[n] = p
	}
	return out
}

// postAll goes on after a batch that is refused: one alert that is not valid there must not
// hold back the others.
func (f *forwarder) postAll(ctx context.Context, to *url.URL, alerts []postableAlert) (retry bool, refused error) {
	for batch := range slices.Chunk(alerts, forwardBatch) {
		_, retry, err := f.post(ctx, to, batch)
		if retry {
			return true, err
		}
		refused = cmp.Or(refused, err)
	}
	return false, refused
}

// post makes one request. date is the target's clock; zero if it does not say.
func (f *forwarder) post(ctx context.Context, to *url.URL, alerts []postableAlert) (date time.Time, retry bool, err error) {
	body, err := json.Marshal(alerts)
	if err != nil {
		return date, false, fmt.Errorf("encode alerts: %w", err)
	}
	resp, err := upstream.PostJSON(ctx, exchangeOf(ctx).notifier.client, to.JoinPath("api/v2/alerts").String(), bytes.NewReader(body))
	if err != nil {
		return date, true, err
	}
	defer upstream.Drain(resp)
	date, _ = http.ParseTime(resp.Header.Get("Date"))
	retry, err = new(upstream.Retrier).Check(resp.StatusCode, resp.Body)
	return date, retry, err
}

// ProbeResult is what an address of a forwarding integration answers to a post without alerts.
type ProbeResult struct {
	// Host is the address's host and port.
	Host string
	// Status is 0 if there was no answer. Err has no secrets.
	Status int
	Err    error
	// Ahead is how far its clock is ahead of this one, to the second.
	Ahead time.Duration
}

// Probe posts an empty list to all addresses at once, which changes nothing there. It
// returns nil if the integration does not forward.
func (i *Integration) Probe(ctx context.Context, now func() time.Time) []ProbeResult {
	if i.forward == nil {
		return nil
	}
	out := make([]ProbeResult, len(i.forward.To))
	var posts sync.WaitGroup
	for n, to := range i.forward.To {
		posts.Go(func() {
			p := ProbeResult{Host: to.Host}
			date, err := i.probe(ctx, to, &p)
			p.Err = err
			if !date.IsZero() {
				p.Ahead = date.Sub(now()).Truncate(time.Second)
			}
			out[n] = p
		})
	}
	posts.Wait()
	return out
}

// probe posts an empty list to one address, and sets p.Status. date is the target's clock.
func (i *Integration) probe(ctx context.Context, to *url.URL, p *ProbeResult) (date time.Time, err error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	x := &exchange{proxySecrets: i.proxySecrets, giveUp: giveUp}
	ctx = x.with(ctx)
	// A probe has a notifier of its own, so that its failure costs no send its connection.
	if x.notifier, err = i.notifiers.build(); err != nil {
		return date, newFailure(err, x)
	}
	context.AfterFunc(ctx, x.notifier.conns.close)
	date, _, err = i.forward.post(ctx, to, []postableAlert{})
	_ = x.close() // the connection is closed anyway
	if p.Status, _ = x.answered(); err != nil {
		return date, newFailure(err, x)
	}
	return date, nil
}
