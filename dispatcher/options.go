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

// Options configures a Dispatcher. Ledger, Peers, Overlay, Silences, Store, Node, Outbox and Claims
// are required.
type Options struct {
	Ledger   Ledger
	Peers    Peers
	Overlay  Overlay
	Silences Silences
	// Acks suppresses repeats. If it is nil, no alert is acknowledged.
	Acks  Acks
	Store *alert.Store
	// Partner is required for a Setup that names a partner cluster.
	Partner Partner
	// Node is this node's ID.
	Node model.NodeID
	// BootCount grows with each start of this node. It is the Epoch of the node's overlays.
	BootCount uint64
	// Outbox records sends across restarts. Claims returns the entries that have a live claim in
	// this node's applied state.
	Outbox Outbox
	Claims func() iter.Seq[*model.Entry]
	// Entries returns all entries of this node's applied state. If it is nil, a route edit causes
	// duplicate notifications and leaves incidents open.
	Entries func() iter.Seq[*model.Entry]
	// IsPermanent reports whether a Ledger error is a rejection, which a retry cannot change. If it
	// is nil, no error is permanent.
	IsPermanent func(error) bool
	// IsBehind reports whether a Ledger error means that the cluster committed the request, but
	// this node has not applied it yet. If it is nil, no error means that.
	IsBehind func(error) bool
	// InSync reports whether this node's alerts are in sync with its peers'. While they are not, an
	// alert that merely timed out is not notified as resolved. It must not block. If it is nil, the
	// node is always in sync.
	InSync func() bool
	// ClusterID returns the cluster's ID, which is part of every delivery ID. It is called for each
	// send. If it is nil, the ID is empty.
	ClusterID func() model.ClusterID
	// StartTime is when the process started. It defaults to the time of New.
	StartTime time.Time
	// StartDelay pauses notifications after StartTime, so that inhibiting alerts and the peers'
	// alerts can arrive first. It is Alertmanager's --dispatch.start-delay.
	StartDelay time.Duration
	// PeerTimeout is how long a node without a quorum waits for each node that ranks before it. It
	// is Alertmanager's --cluster.peer-timeout, and defaults to 15 seconds.
	PeerTimeout time.Duration
	// MaxSends is the size of the common pool of concurrent sends, and defaults to 512. Small
	// reserves come on top; see sendLimiter.
	MaxSends int
	// Events records events. It may be nil.
	Events *event.Recorder
	// History records the state changes of alerts. It may be nil.
	History *event.History
	// GroupKeyInMetrics adds the label group_key to alertmanager_alerts.
	GroupKeyInMetrics bool
	// Now is the wall clock, and defaults to time.Now. Timers do not use it.
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Defaults for Options.
const (
	defaultPeerTimeout = 15 * time.Second
	defaultMaxSends    = 512
)

func (o *Options) setDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Entries == nil {
		o.Entries = func() iter.Seq[*model.Entry] { return func(func(*model.Entry) bool) {} }
	}
	if o.IsPermanent == nil {
		o.IsPermanent = func(error) bool { return false }
	}
	if o.IsBehind == nil {
		o.IsBehind = func(error) bool { return false }
	}
	if o.InSync == nil {
		o.InSync = func() bool { return true }
	}
	if o.Acks == nil {
		o.Acks = noAcks{}
	}
	if o.ClusterID == nil {
		o.ClusterID = func() model.ClusterID { return "" }
	}
	if o.StartTime.IsZero() {
		o.StartTime = o.Now()
	}
	if o.PeerTimeout <= 0 {
		o.PeerTimeout = defaultPeerTimeout
	}
	if o.MaxSends <= 0 {
		o.MaxSends = defaultMaxSends
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Setup is the part of a configuration that a Dispatcher needs. It is shared and must not be
// modified.
type Setup struct {
	// Rev is the revision of the configuration, which every claim carries. It is 0 for the local
	// file that a node runs while it has no cluster.
	Rev          uint64
	Routes       *route.Tree
	InhibitRules []amcommon.InhibitRule
	Intervals    *timeinterval.Intervener
	// Template renders route labels. It is nil if no route has labels.
	Template *template.Template
	// Receivers holds the integrations of each receiver that a route names.
	Receivers map[string][]Integration
	// Unrouted returns the integrations of a receiver that is not in Receivers. It may be nil.
	Unrouted func(receiver string) []Integration
	// Extensions holds the settings from tocsin.yml.
	Extensions config.Extensions
}

// Integration is one way to notify a receiver. Implementations must be comparable.
type Integration interface {
	// Identity returns a name that is unique within the receiver.
	Identity() string
	// SendResolved reports whether the integration wants resolved notifications.
	SendResolved() bool
	// Send makes one attempt to deliver m. A call that does not return soon after ctx is canceled
	// is abandoned.
	Send(ctx context.Context, m *notify.Message) notify.Result
	// CountNotification counts a notification, once for all its attempts.
	CountNotification()
	// CountFailure counts a failed notification. reason is one of notify.Reasons.
	CountFailure(reason string)
}

// NewSetup returns the Setup for c. Notifications are counted in metrics, which may be nil.
func NewSetup(c *config.Config, metrics *notify.Metrics) Setup {
	s := Setup{
		Rev: c.Rev, Routes: c.Routes, InhibitRules: c.InhibitRules, Intervals: c.Intervals,
		Template: c.Template, Extensions: c.Extensions, Receivers: make(map[string][]Integration, len(c.Receivers)),
	}
	for name, r := range c.Receivers {
		for _, i := range r.Integrations {
			s.Receivers[name] = append(s.Receivers[name], meteredIntegration{i, metrics})
		}
	}
	s.Unrouted = func(receiver string) (all []Integration) {
		for _, i := range c.Integrations(receiver) {
			all = append(all, meteredIntegration{i, metrics})
		}
		return all
	}
	return s
}

// meteredIntegration adapts a notify.Integration to Integration, and counts its notifications.
type meteredIntegration struct {
	integration *notify.Integration
	metrics     *notify.Metrics
}

// Identity implements Integration.
func (i meteredIntegration) Identity() string { return i.integration.Identity() }

// SendResolved implements Integration.
func (i meteredIntegration) SendResolved() bool { return i.integration.SendResolved() }

// Send implements Integration.
func (i meteredIntegration) Send(ctx context.Context, m *notify.Message) notify.Result {
	return i.integration.Send(ctx, m)
}

// CountNotification implements Integration.
func (i meteredIntegration) CountNotification() { i.metrics.CountNotification(i.integration) }

// CountFailure implements Integration.
func (i meteredIntegration) CountFailure(reason string) {
	i.metrics.CountFailure(i.integration, reason)
}

// Ledger is the replicated record of what each receiver knows, and of which node is about to send.
// It must be safe for concurrent use. Entry and Watch read this node's applied state and do not
// block. The other methods wait for the cluster until their context is canceled.
type Ledger interface {
	// Entry returns the entry for key. The value is shared and must not be modified.
	Entry(key model.DeliveryKey) (*model.Entry, bool)
	// Claim requests the right to send. It returns after the result is visible through Entry.
	// Repeating a request with the same token is safe.
	Claim(ctx context.Context, req model.ClaimRequest) (model.Grant, error)
	// Renew restarts the lease of a live claim.
	Renew(ctx context.Context, key model.DeliveryKey, token model.Token) error
	// Settle records what was sent, and ends the claim. It is idempotent.
	Settle(ctx context.Context, s model.Settlement) error
	// Release ends a claim without a settlement. It is idempotent.
	Release(ctx context.Context, r model.Release) error
	// Watch calls changed with the keys of changed entries, after the changes are visible through
	// Entry, until cancel is called. changed does not block.
	Watch(changed func([]model.DeliveryKey)) (cancel func())
}

// Peers is this node's view of the other nodes.
type Peers interface {
	// Rank returns this node's rank, from 0, among the reachable nodes that may send for key, and
	// the number of those nodes.
	Rank(key model.DeliveryKey) (rank, of int)
	// Quorum returns the current state of the quorum.
	Quorum() model.Quorum
}

// Overlay stores the record of notifications sent without a quorum, until it is merged into the
// ledger.
type Overlay interface {
	// Keep writes o to disk and syncs it. It waits for at most one second, because a hung disk must
	// not delay a notification.
	Keep(o model.Overlay) error
	// Announce sends o to the peers, and replaces the overlay that Keep wrote before the send. It
	// does not block.
	Announce(o model.Overlay)
	// Withdraw removes an overlay that Keep wrote for a message that was never sent. It does not
	// block.
	Withdraw(o model.Overlay)
	// Overlays returns the unmerged overlays for key from all nodes: the newest of each origin,
	// sorted by origin.
	Overlays(key model.DeliveryKey) []model.Overlay
}

// Outbox records sends under claims on disk, so that they survive a restart. PutSend and DropSend
// do not wait for the disk.
type Outbox interface {
	// PutSend writes s, and replaces an earlier record with the same token.
	PutSend(s model.Send)
	// DropSend deletes the record of a token, if there is one.
	DropSend(t model.Token)
	// Sends returns the stored records. It is called before the first PutSend.
	Sends() ([]model.Send, error)
}

// Acks looks up acknowledgments.
type Acks interface {
	// Until returns the time at which the acknowledgment of a ends, or the zero time if a is not
	// acknowledged at now.
	Until(a *alert.Alert, now time.Time) time.Time
}

type noAcks struct{}

func (noAcks) Until(*alert.Alert, time.Time) (none time.Time) { return none }

// Silences looks up the silences that mute an alert.
type Silences interface {
	// Mutes returns the sorted IDs of the silences that match a and are active at now, or nil.
	Mutes(a *alert.Alert, now time.Time) []string
	// EndsAt returns the end of the silence with this ID, or the zero time if there is no such
	// silence.
	EndsAt(id string) time.Time
	// Changed returns the IDs of the silences that changed since its last call. If all is true,
	// any silence may have changed or gone.
	Changed() (ids []string, all bool)
}
