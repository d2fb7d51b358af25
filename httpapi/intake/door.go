// Package intake is the door through which posted alerts come in, for both
// versions of Alertmanager's API: it reads a request's body, has it decoded,
// counts what it holds, and hands the valid alerts on.
//
// It must not wait for the cluster, for a peer or for a disk. It knows neither
// the answers' shapes (those are the APIs') nor what becomes of the alerts.
//
// Under overload it sheds refreshes that can wait, and answers large posts later; see throttle.
//
// Silences is where changes of silences come in, which do wait for the cluster. Config is
// what the APIs need of the active configuration.
package intake

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/tcptime"
	"tocsin/dispatcher/tracing"
	"tocsin/fsm/model"
)

// Decoder reads a body of posted alerts. *alert.Decoder is one.
type Decoder interface {
	Decode(body []byte, at alert.Arrival) (alert.Batch, error)
}

// Dispatcher takes the alerts. It must not wait for anything but memory, nor keep the slice.
// *dispatcher.Dispatcher is one.
type Dispatcher interface {
	Post([]alert.Alert) alert.PutResult
}

// Options are what a Door is made of.
type Options struct {
	Decoder    Decoder
	Dispatcher Dispatcher
	// Changes remembers where alerts came from; nil: nobody does.
	Changes *event.History
	// Losses counts the alerts that are dropped or repaired; it may be nil.
	Losses *Losses
	// Config is the active configuration; nil before the first.
	Config     func() *Config
	Registerer prometheus.Registerer
	Logger     *slog.Logger
	Now        func() time.Time
}

// Door takes posted alerts in. It is safe for concurrent use.
type Door struct {
	opts     Options
	throttle throttle
	received *prometheus.CounterVec
	invalid  *prometheus.CounterVec
}

// New makes a door and registers its metrics.
func New(opts Options) *Door {
	f := promauto.With(opts.Registerer)
	d := &Door{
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
		d.received.WithLabelValues("firing", version)
		d.received.WithLabelValues("resolved", version)
		d.invalid.WithLabelValues(version)
	}
	return d
}

// Take reads the body of r and hands its valid alerts on, even if others are
// not valid: what is wrong with those is in the batch, whose Alerts are nil. The error is one of
// reading, or the decoder's *alert.BodyError; then nothing was taken. version
// is the API's, "v1" or "v2".
func (d *Door) Take(r *http.Request, version string) (alert.Batch, error) {
	span := tracing.StartFromRequest(r, tracing.SpanPostAlerts)
	defer span.End()
	room := rooms.Get().(*room)
	defer room.release()
	defer r.Body.Close() // the body does not count against the server's limit while the response is written
	body, err := read(r, room.body)
	if err != nil {
		d.Refused(r, err)
		return alert.Batch{}, fmt.Errorf("read the posted alerts: %w", err)
	}
	room.body = body
	batch, err := d.post(r, room)
	if err != nil {
		d.Refused(r, err)
		return alert.Batch{}, err
	}
	d.received.WithLabelValues("firing", version).Add(float64(batch.Firing))
	d.received.WithLabelValues("resolved", version).Add(float64(batch.Resolved))
	d.invalid.WithLabelValues(version).Add(float64(batch.Rejected()))
	span.SetInt(tracing.AttrAlerts, len(batch.Alerts))
	span.SetInt(tracing.AttrInvalid, batch.Rejected())
	if len(batch.Invalid) > 0 {
		d.opts.Logger.Warn("Some of the posted alerts were refused", "refused", batch.Rejected(),
			"taken", len(batch.Alerts), "from", r.RemoteAddr, "api", version, "err", batch.Invalid[0])
		d.opts.Losses.note(model.LossInvalid, batch.Rejected(), host(r.RemoteAddr), batch.Invalid[0].Error())
	}
	d.lose(r, model.LossRepaired, batch.Repaired, batch.FirstRepair)
	batch.Alerts = nil
	return batch, nil
}

// Refused records that a POST of alerts was refused as a whole. Take calls it for its own errors.
func (d *Door) Refused(r *http.Request, err error) {
	d.lose(r, model.LossRequest, 1, err.Error())
}

// lose counts n losses, and logs them unless that was done for the same reason a moment ago.
func (d *Door) lose(r *http.Request, reason model.LossReason, n int, example string) {
	if n > 0 && d.opts.Losses.note(reason, n, host(r.RemoteAddr), example) {
		d.opts.Logger.Warn("Posted alerts were dropped or repaired", "reason", reason, "count", n, "from", r.RemoteAddr, "example", fmt.Sprintf("%.*s", maxExample, example))
	}
}

// dropped accounts for the valid alerts that the store did not take. An alert over a limit does
// not fail the request, as in Alertmanager.
func (d *Door) dropped(r *http.Request, drops []alert.Drop, b *alert.Batch) {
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
		d.lose(r, model.LossAlertnameLimit, byName.count, fmt.Sprintf("alert %.100q", byName.last.Labels.Get("alertname")))
	}
	if byTeam.count > 0 {
		d.lose(r, model.LossTeamLimit, byTeam.count, fmt.Sprintf("alert %.100q of team %s", byTeam.last.Labels.Get("alertname"), byTeam.last.Team))
	}
}

// post decodes the body and hands its alerts on, when it is its turn.
func (d *Door) post(r *http.Request, room *room) (alert.Batch, error) {
	now := arrived(r, d.opts.Now())
	leave, overloaded := d.throttle.enter(len(room.body))
	defer leave()
	batch, err := d.opts.Decoder.Decode(room.body, alert.Arrival{
		Now: now, ResolveTimeout: d.resolveTimeout(), Overloaded: overloaded, Buffer: room.alerts,
	})
	room.alerts = batch.Alerts
	refuseForeign(r.Context(), &batch)
	d.throttle.shed.Add(float64(batch.Shed))
	if len(batch.Alerts) > 0 {
		res := d.opts.Dispatcher.Post(batch.Alerts)
		d.opts.Changes.AddPost(host(r.RemoteAddr), &res)
		d.dropped(r, res.Dropped, &batch)
	}
	return batch, err
}

// host is an address without its port.
func host(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

func (d *Door) resolveTimeout() time.Duration {
	if c := d.opts.Config(); c != nil {
		return c.ResolveTimeout
	}
	return DefaultResolveTimeout
}

// firstRead is what is allocated for a body at once, whatever length it claims
// to have.
const firstRead = 1 << 20

// room is the memory of one request, which later ones use again.
type room struct {
	body   []byte
	alerts []alert.Alert
}

var rooms = sync.Pool{New: func() any { return new(room) }}

func (r *room) release() {
	if cap(r.body) <= firstRead {
		clear(r.alerts)
		rooms.Put(r)
	}
}

// read is io.ReadAll into body, with one allocation at most for a known, usual length.
func read(r *http.Request, body []byte) ([]byte, error) {
	size := min(max(r.ContentLength, 0), firstRead)
	body = slices.Grow(body[:0], int(size)+1)
	for {
		if len(body) == cap(body) {
			body = append(body, 0)[:len(body)]
		}
		n, err := r.Body.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		if err == io.EOF {
			return body, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// Complaint is what is wrong with the batch's invalid alerts, one a line, for
// the answer; empty if there are none.
func Complaint(b *alert.Batch) string {
	switch {
	case len(b.Invalid) == 0:
		return ""
	case b.Unlisted > 0:
		return fmt.Sprintf("%v\nand %d more", b.Err(), b.Unlisted)
	default:
		return b.Err().Error()
	}
}

// A process that stood still finds in its sockets what its sources have said
// meanwhile. Read as if it had come just then, an alert that was to fire for some
// minutes more counts as over, although its source has repeated it to others since
// (I17). When it came the kernel knows.

type connKey struct{}

// WithConn is for http.Server.ConnContext: Take needs the connection to learn when
// a request came.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// arrived is when the last of the request that has been read just now, at now, came
// to this machine: now, unless it has lain there for long. The kernel's word is no
// better than a few milliseconds, and posts that are read at once are to be in the
// order in which they are read. Over HTTP/2 the kernel's word is of
// the last data on the connection, be it of another request or a ping: what has lain
// there may then count as new, as all would if the kernel was not asked.
func arrived(r *http.Request, now time.Time) time.Time {
	c, _ := r.Context().Value(connKey{}).(net.Conn)
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return now
	}
	if age, known := tcptime.SinceReceived(tcp); known && age >= alert.LateThreshold {
		return now.Add(-age)
	}
	return now
}

const (
	// smallBody is the size up to which a post does not wait, in bytes. So a page from a quiet
	// source passes a flood from another.
	smallBody = 16 << 10
	// shedAfter is the wait from which on the node counts as overloaded.
	shedAfter = 100 * time.Millisecond
	// maxWait ends the wait, so that one costly post cannot hold up all others. It is less than
	// alert.Late.
	maxWait = 500 * time.Millisecond
)

// throttle lets large posts take turns on all processors but one, which is left for
// notifications. Those that wait are bounded by the server's limit on bodies.
type throttle struct {
	turns        chan struct{}
	waited, shed prometheus.Counter
}

func newThrottle(f promauto.Factory) throttle {
	return throttle{
		turns: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1)),
		waited: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_posts_wait_seconds_total", Help: "How long POSTs of alerts waited for others.",
		}),
		shed: f.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_alert_refreshes_shed_total", Help: "Refreshes that were skipped under overload, because the alert's end was still far.",
		}),
	}
}

// enter waits for the turn of a body of so many bytes. The caller must call leave.
func (t *throttle) enter(size int) (leave func(), overloaded bool) {
	leave = func() {}
	if size <= smallBody {
		return leave, false
	}
	began := time.Now()
	select {
	case t.turns <- struct{}{}:
		leave = func() { <-t.turns }
	case <-time.After(maxWait):
	}
	waited := time.Since(began)
	t.waited.Add(waited.Seconds())
	return leave, waited >= shedAfter
}

// AlertmanagerVersion is that of the Alertmanager whose API, configuration and
// templates a node has: the one in go.mod. Clients choose by it how they speak, and
// some speak to no older one.
const AlertmanagerVersion = "0.35.1"

// Config is what the HTTP side needs of the active configuration. It is made
// once per version, shared and immutable.
type Config struct {
	Rev uint64
	// Original is the configuration as YAML with all defaults filled in and
	// all secrets masked. It parses again.
	Original string
	// Receivers are in the configuration's order, those that no route uses
	// included.
	Receivers []Receiver
	// ResolveTimeout is how long after its arrival an alert without an end is
	// over.
	ResolveTimeout time.Duration
	Teams          config.Teams
}

// DefaultResolveTimeout is Alertmanager's, for the time before the first
// configuration.
const DefaultResolveTimeout = 5 * time.Minute

// Receiver is a receiver of the configuration. Labels always hold its name.
type Receiver struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels"`
}
