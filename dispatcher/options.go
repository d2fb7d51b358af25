package dispatcher

import (
	"context"
	"iter"
	"log/slog"
	"time"

	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/template"
	"github.com/prometheus/alertmanager/timeinterval"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// Options is what a Dispatcher works with. Ledger, Peers, Overlay, Silences,
// Store and Node are required.
type Options struct {
	Ledger   Ledger
	Peers    Peers
	Overlay  Overlay
	Silences Silences
	// Acks says what is not repeated; nil: all is.
	Acks  Acks
	Store *alert.Store
	// Partner is required for a Setup that names a partner cluster.
	Partner Partner
	// Node is this node's ID.
	Node model.NodeID
	// Epoch grows with each start of this node. It is that of its overlays.
	Epoch uint64
	// Outbox remembers sends beyond the process. Claims are the entries with a
	// live claim, as far as this node's own state knows.
	Outbox Outbox
	Claims func() iter.Seq[*model.Entry]
	// Entries are all entries of this node's own state; nil is none. Without them, route
	// edits notify again and leave incidents open.
	Entries func() iter.Seq[*model.Entry]
	// Final reports whether an error of the Ledger is an answer, which no
	// repetition would change: a refusal, not silence. Nil takes none as one.
	Final func(error) bool
	// Behind reports whether an error of the Ledger says that the cluster has
	// done what was asked, but this node's own state has not got there. Nil
	// takes none as that.
	Behind func(error) bool
	// InStep reports whether this node's alerts are in step with those of the
	// others. While they are not, an alert that is over by time alone is not
	// told as resolved. It must not block; nil is always.
	InStep func() bool
	// Cluster is the cluster's ID, which goes into delivery IDs. It is asked
	// at each send; nil is the empty ID.
	Cluster func() model.ClusterID
	// Started is when the process started; the time of New if zero.
	Started time.Time
	// StartDelay is how long after Started nothing is sent yet, so that
	// inhibiting alerts and the peers' can arrive first. Alertmanager's
	// --dispatch.start-delay.
	StartDelay time.Duration
	// PeerTimeout is how long a node waits for each node that ranks before it
	// when there is no quorum. Alertmanager's --cluster.peer-timeout; 15s if
	// not positive.
	PeerTimeout time.Duration
	// MaxSends is the size of the pool for deliveries in flight, 512 if not positive. See
	// sendLimiter for how it is shared, and for the reserves beside it.
	MaxSends int
	// Events writes down what happens; nil nothing.
	Events *event.Recorder
	// Changes remembers what changed about alerts; nil nothing.
	Changes *event.History
	// GroupKeyInMetrics puts the group key on alertmanager_alerts.
	GroupKeyInMetrics bool
	// Now is the wall clock; time.Now if nil. Timers do not use it.
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// The defaults of Options.
const (
	DefaultPeerTimeout = 15 * time.Second
	DefaultMaxSends    = 512
)

func (o *Options) fill() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Entries == nil {
		o.Entries = func() iter.Seq[*model.Entry] { return func(func(*model.Entry) bool) {} }
	}
	if o.Final == nil {
		o.Final = func(error) bool { return false }
	}
	if o.Behind == nil {
		o.Behind = func(error) bool { return false }
	}
	if o.InStep == nil {
		o.InStep = func() bool { return true }
	}
	if o.Acks == nil {
		o.Acks = noAcks{}
	}
	if o.Cluster == nil {
		o.Cluster = func() model.ClusterID { return "" }
	}
	if o.Started.IsZero() {
		o.Started = o.Now()
	}
	if o.PeerTimeout <= 0 {
		o.PeerTimeout = DefaultPeerTimeout
	}
	if o.MaxSends <= 0 {
		o.MaxSends = DefaultMaxSends
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Setup is what a dispatcher runs from one configuration. Shared and immutable.
type Setup struct {
	// Rev is the configuration's number, which claims are made under. 0 is a node's own
	// file, which it runs while it has no cluster.
	Rev          uint64
	Routes       *route.Tree
	InhibitRules []amcommon.InhibitRule
	Intervals    *timeinterval.Intervener
	// Template renders route labels; nil if no route has any.
	Template *template.Template
	// Receivers are the integrations of each receiver that a route names.
	Receivers map[string][]Integration
	// Unrouted returns the integrations of a receiver that is not in Receivers; it may be nil.
	Unrouted func(receiver string) []Integration
	// Extensions are what tocsin.yml says.
	Extensions config.Extensions
}

// Integration is one way to notify a receiver. Its values must be comparable.
type Integration interface {
	// Identity names it within its receiver.
	Identity() string
	SendResolved() bool
	// Send makes one try and returns when it has ended. It is abandoned if it does not return
	// soon after ctx ends.
	Send(ctx context.Context, m *notify.Message) notify.Result
	// Begun counts a notification, once for all its tries; Failed counts one
	// that was given up for one of notify.Reasons.
	Begun()
	Failed(reason string)
}

// SetupOf is the part of a configuration that a dispatcher runs. Notifications
// are counted in metrics, which may be nil.
func SetupOf(c *config.Config, metrics *notify.Metrics) Setup {
	s := Setup{
		Rev: c.Rev, Routes: c.Routes, InhibitRules: c.InhibitRules, Intervals: c.Intervals,
		Template: c.Template, Extensions: c.Extensions, Receivers: make(map[string][]Integration, len(c.Receivers)),
	}
	for name, r := range c.Receivers {
		for _, i := range r.Integrations {
			s.Receivers[name] = append(s.Receivers[name], integration{i, metrics})
		}
	}
	s.Unrouted = func(receiver string) (all []Integration) {
		for _, i := range c.Integrations(receiver) {
			all = append(all, integration{i, metrics})
		}
		return all
	}
	return s
}

// integration is one of package notify with the metrics that it is counted in.
type integration struct {
	*notify.Integration
	metrics *notify.Metrics
}

// Begun implements Integration.
func (i integration) Begun() { i.metrics.CountNotification(i.Integration) }

// Failed implements Integration.
func (i integration) Failed(reason string) { i.metrics.CountFailure(i.Integration, reason) }

// Ledger is the replicated record of what receivers know and of which node is about to
// send. Methods are called by many goroutines. Entry and Watch answer from this node's own
// state, without waiting; the others wait for the cluster until their context ends.
type Ledger interface {
	// Entry is what this node's applied state knows of the key. The value is
	// shared and must not be changed.
	Entry(key model.DeliveryKey) (*model.Entry, bool)
	// Claim asks for the right to send. It answers after the decision is
	// visible through Entry. Repeating a request with the same token is safe.
	Claim(ctx context.Context, req model.ClaimRequest) (model.Grant, error)
	// Renew restarts the time of a live claim.
	Renew(ctx context.Context, key model.DeliveryKey, token model.Token) error
	// Settle reports what was sent. It may be repeated.
	Settle(ctx context.Context, s model.Settlement) error
	// Release ends a claim without a settlement. It may be repeated.
	Release(ctx context.Context, r model.Release) error
	// Watch calls changed with the keys whose entries have changed, once that is visible through
	// Entry, until cancel is called. changed does not block.
	Watch(changed func([]model.DeliveryKey)) (cancel func())
}

// Peers is how this node sees the others.
type Peers interface {
	// Rank returns this node's rank, from 0, among the reachable nodes that may send for the
	// key, and how many these are.
	Rank(key model.DeliveryKey) (rank, of int)
	// Quorum is how the node sees its cluster now.
	Quorum() model.Quorum
}

// Overlay keeps what was sent without a quorum until it is in the ledger.
type Overlay interface {
	// Keep writes the overlay to the local file, synced. It waits for the disk for a second
	// at most, because a disk that hangs must not delay a page.
	Keep(o model.Overlay) error
	// Announce sends the overlay to the peers, without waiting for them, and replaces the
	// one that was kept before the send.
	Announce(o model.Overlay)
	// Withdraw removes an overlay that was kept for a message of which nothing was sent. It
	// does not wait.
	Withdraw(o model.Overlay)
	// Overlays returns those of the key that are not in the ledger yet, of this node and of
	// others: the newest of each origin, ordered by origin.
	Overlays(key model.DeliveryKey) []model.Overlay
}

// Outbox is the memory, beyond the process, of messages that are sent under claims.
// PutSend and DropSend do not wait for the disk.
type Outbox interface {
	// PutSend writes the record in place of an earlier one of its token.
	PutSend(s model.Send)
	// DropSend deletes the record of a token, if there is one.
	DropSend(t model.Token)
	// Sends returns the records in the file. It is called before the first PutSend.
	Sends() ([]model.Send, error)
}

// Acks says which alerts somebody works on.
type Acks interface {
	// Until returns until when somebody works on an alert that fires at now; the zero
	// time if nobody does.
	Until(a *alert.Alert, now time.Time) time.Time
}

type noAcks struct{}

func (noAcks) Until(*alert.Alert, time.Time) (none time.Time) { return none }

// Silences says which silences mute an alert.
type Silences interface {
	// Mutes is the IDs of the silences that are active at now and match the
	// alert, ascending; nil if none.
	Mutes(a *alert.Alert, now time.Time) []string
	// EndsAt is the first moment at which the silence with this ID mutes nothing any
	// more; the zero time if there is none.
	EndsAt(id string) time.Time
	// Changed returns the IDs of the silences that changed since its last call. If all is true,
	// any silence may have changed or gone.
	Changed() (ids []string, all bool)
}
