package ingest

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/dispatcher/telemetry/tracing"
	"tocsin/fsm/model"
)

// Decoder decodes a body of posted alerts. *alert.Decoder implements it.
type Decoder interface {
	Decode(body []byte, at alert.Arrival) (alert.Batch, error)
}

// Dispatcher receives the alerts. Post must not block on I/O or retain the slice.
// *dispatcher.Dispatcher implements it.
type Dispatcher interface {
	Post([]alert.Alert) alert.PutResult
}

// Options configures an Ingester.
type Options struct {
	Decoder    Decoder
	Dispatcher Dispatcher
	// Changes records where alerts came from. It may be nil.
	Changes *statelog.Log
	// Losses counts the alerts that are dropped or repaired; it may be nil.
	Losses *Losses
	// ResolveTimeout returns the lifetime of an alert that is posted without an end time.
	ResolveTimeout func() time.Duration
	Registerer     prometheus.Registerer
	Logger         *slog.Logger
	Now            func() time.Time
}

// Ingester accepts posted alerts. It is safe for concurrent use.
type Ingester struct {
	opts     Options
	throttle throttle
	received *prometheus.CounterVec
	invalid  *prometheus.CounterVec
}

// New returns an Ingester and registers its metrics.
func New(opts Options) *Ingester {
	f := promauto.With(opts.Registerer)
	in := &Ingester{
		opts: opts, throttle: newThrottle(f),
		received: f.NewCounterVec(prometheus.CounterOpts{
			Name: "alertmanager_alerts_received_total",
			Help: "The total number of received alerts.",
		}, []string{"status", "version"}),
		invalid: f.NewCounterVec(prometheus.CounterOpts{
			Name: "alertmanager_alerts_invalid_total",
			Help: "The total number of received alerts that were invalid.",
		}, []string{"version"}),
	}
	for _, version := range []string{"v1", "v2"} {
		in.received.WithLabelValues("firing", version)
		in.received.WithLabelValues("resolved", version)
		in.invalid.WithLabelValues(version)
	}
	return in
}

// Ingest reads the body of r and dispatches its valid alerts, even if other alerts are invalid.
// version is the API version, "v1" or "v2".
//
// The returned batch describes the invalid alerts; its Alerts field is nil. An error means that no
// alert was accepted. It is either a read error or an *alert.BodyError.
func (in *Ingester) Ingest(r *http.Request, version string) (alert.Batch, error) {
	span := tracing.StartFromRequest(r, tracing.SpanPostAlerts)
	defer span.End()
	buf := bufferPool.Get().(*requestBuffers)
	defer buf.release()
	defer r.Body.Close() // release the body's share of the server's memory budget before the response is written
	body, err := readBody(r, buf.body)
	if err != nil {
		in.RecordRejected(r, err)
		return alert.Batch{}, fmt.Errorf("read the posted alerts: %w", err)
	}
	buf.body = body
	batch, err := in.post(r, buf)
	if err != nil {
		in.RecordRejected(r, err)
		return alert.Batch{}, err
	}
	in.received.WithLabelValues("firing", version).Add(float64(batch.Firing))
	in.received.WithLabelValues("resolved", version).Add(float64(batch.Resolved))
	in.invalid.WithLabelValues(version).Add(float64(batch.Rejected()))
	span.SetInt(tracing.AttrAlerts, len(batch.Alerts))
	span.SetInt(tracing.AttrInvalid, batch.Rejected())
	if len(batch.Invalid) > 0 {
		in.opts.Logger.Warn("Rejected some posted alerts", "rejected", batch.Rejected(),
			"accepted", len(batch.Alerts), "from", r.RemoteAddr, "api", version, "err", batch.Invalid[0])
		in.opts.Losses.record(model.LossInvalid, batch.Rejected(), host(r.RemoteAddr), batch.Invalid[0].Error())
	}
	in.recordLoss(r, model.LossRepaired, batch.Repaired, batch.FirstRepair)
	batch.Alerts = nil
	return batch, nil
}

// RecordRejected records that a POST of alerts was rejected as a whole. Call it for requests that
// are rejected before they reach Ingest; Ingest records its own errors.
func (in *Ingester) RecordRejected(r *http.Request, err error) {
	in.recordLoss(r, model.LossRequest, 1, err.Error())
}

// RecordWrongPath records that r posted alerts to a path other than the API's, which is rightPath.
func (in *Ingester) RecordWrongPath(r *http.Request, rightPath string) {
	in.recordLoss(r, model.LossWrongPath, 1, fmt.Sprintf("posted to %.100q instead of %q", r.URL.Path, rightPath))
}

// recordLoss counts n losses, and logs them at most once per lossLogInterval for each reason.
func (in *Ingester) recordLoss(r *http.Request, reason model.LossReason, n int, example string) {
	if n > 0 && in.opts.Losses.record(reason, n, host(r.RemoteAddr), example) {
		in.opts.Logger.Warn("Posted alerts were dropped or repaired",
			"reason", reason, "count", n, "from", r.RemoteAddr, "example", fmt.Sprintf("%.*s", maxExample, example))
	}
}

// recordDrops accounts for the valid alerts that the store did not accept. As in Alertmanager, an
// alert over a limit does not fail the request.
func (in *Ingester) recordDrops(r *http.Request, drops []alert.Drop, b *alert.Batch) {
	var byName, byTeam struct {
		count int
		last  alert.Drop
	}
	for _, drop := range drops {
		switch {
		case drop.Collided:
			b.Reject(fmt.Errorf("alert %.100q has the identity of another alert; change one of its labels", drop.Labels.Get("alertname")))
		case drop.Team != "":
			byTeam.count, byTeam.last = byTeam.count+1, drop
		default:
			byName.count, byName.last = byName.count+1, drop
		}
	}
	if byName.count > 0 {
		in.recordLoss(r, model.LossAlertnameLimit, byName.count, fmt.Sprintf("alert %.100q", byName.last.Labels.Get("alertname")))
	}
	if byTeam.count > 0 {
		in.recordLoss(r, model.LossTeamLimit, byTeam.count, fmt.Sprintf("alert %.100q of team %s",
			byTeam.last.Labels.Get("alertname"), byTeam.last.Team))
	}
}

// post waits for the throttle, then decodes the body and dispatches its alerts.
func (in *Ingester) post(r *http.Request, buf *requestBuffers) (alert.Batch, error) {
	now := arrivalTime(r, in.opts.Now())
	release, overloaded := in.throttle.acquire(len(buf.body))
	defer release()
	batch, err := in.opts.Decoder.Decode(buf.body, alert.Arrival{
		Now: now, ResolveTimeout: in.opts.ResolveTimeout(), Overloaded: overloaded, Buffer: buf.alerts,
	})
	buf.alerts = batch.Alerts
	enforceTeam(r.Context(), &batch)
	in.throttle.shed.Add(float64(batch.Shed))
	if len(batch.Alerts) > 0 {
		res := in.opts.Dispatcher.Post(batch.Alerts)
		in.opts.Changes.AddPost(sender(r), &res)
		in.recordDrops(r, res.Dropped, &batch)
	}
	return batch, err
}

// host returns address without its port, for use in messages.
func host(address string) string {
	if address == "" || address == "@" { // the admin socket
		return "this machine"
	}
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// FormatErrors returns the errors of the batch's invalid alerts, one per line, or "" if there are
// none.
func FormatErrors(b *alert.Batch) string {
	switch {
	case len(b.Invalid) == 0:
		return ""
	case b.Unlisted > 0:
		return fmt.Sprintf("%v\nand %d more", b.Err(), b.Unlisted)
	default:
		return b.Err().Error()
	}
}

// maxForwarderBytes limits the name that a forwarding cluster gives itself.
const maxForwarderBytes = 128

// sender describes the sender of a post for the history of changes.
func sender(r *http.Request) string {
	isHidden := func(c rune) bool { return !unicode.IsGraphic(c) }
	name, err := url.QueryUnescape(r.Header.Get(alert.ForwarderHeader))
	if err != nil || name == "" || len(name) > maxForwarderBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, isHidden) {
		return host(r.RemoteAddr)
	}
	return statelog.Forwarder(name, host(r.RemoteAddr))
}
