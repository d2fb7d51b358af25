package event

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	upstreamalert "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/eventrecorder"
	upstream "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/alertmanager/silence/silencepb"
	"github.com/prometheus/client_golang/prometheus"
	prommodel "github.com/prometheus/common/model"
	"google.golang.org/protobuf/types/known/timestamppb"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
)

// applyTimeout is how long Apply waits for the outputs.
const applyTimeout = time.Second

// Recorder writes events to the configured outputs. Except for Apply, it is safe for concurrent use.
// The methods of a nil Recorder do nothing.
type Recorder struct {
	opts     RecorderOptions
	upstream eventrecorder.Recorder
	// ctx carries the flag that enables recording in Alertmanager's package. Close cancels it.
	ctx    context.Context
	cancel context.CancelFunc
	// pending holds the latest change of outputs that has not begun yet.
	pending chan func()
}

// RecorderOptions configures a Recorder.
type RecorderOptions struct {
	// Instance names this node in every event.
	Instance string
	// Dir is the base directory for relative file paths.
	Dir string
	// Silence looks up a silence by its ID, so that events can include it.
	Silence    func(id string) (*model.Silence, bool)
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// NewRecorder returns a Recorder without outputs. The caller must call Close.
func NewRecorder(o RecorderOptions) *Recorder {
	r := &Recorder{
		opts: o, pending: make(chan func(), 1),
		upstream: eventrecorder.NewRecorderFromConfig(eventrecorder.Config{}, o.Instance, o.Logger, o.Registerer),
	}
	r.ctx, r.cancel = context.WithCancel(eventrecorder.WithEventRecording(context.Background()))
	go r.applyPending()
	return r
}

func (r *Recorder) applyPending() {
	for {
		select {
		case apply := <-r.pending:
			apply()
		case <-r.ctx.Done():
			return
		}
	}
}

// Apply switches to the outputs in c, the configuration's event_recorder section. If an output is
// blocked, the switch happens later, so that the node can still load configurations (I31).
func (r *Recorder) Apply(c eventrecorder.Config) {
	if r == nil {
		return
	}
	c.FileOutputs = slices.Clone(c.FileOutputs)
	for i := range c.FileOutputs {
		if path := &c.FileOutputs[i].Path; !filepath.IsAbs(*path) {
			*path = filepath.Join(r.opts.Dir, *path)
		}
	}
	select {
	case <-r.pending: // c replaces it
	default:
	}
	applied := make(chan struct{})
	r.pending <- func() {
		r.upstream.ApplyConfig(c)
		close(applied)
	}
	select {
	case <-applied:
	case <-time.After(applyTimeout):
		r.opts.Logger.Warn("An output of the event recorder is blocked; changes to event_recorder wait for it")
	}
}

// Close flushes the queued events and closes the outputs.
func (r *Recorder) Close() error {
	if r == nil {
		return nil
	}
	r.cancel()
	return r.upstream.Close()
}

func (r *Recorder) record(build func() eventrecorder.EventData) { r.upstream.RecordEvent(r.ctx, build) }

// CountOutputs returns the number of outputs in c.
func CountOutputs(c eventrecorder.Config) int {
	return len(c.FileOutputs) + len(c.WebhookOutputs) + len(c.KafkaOutputs) + len(c.StdoutOutputs)
}

// Group identifies a group of alerts in an event.
type Group struct {
	Key, Receiver string
	Labels        alert.Labels
}

func (g *Group) info() eventrecorder.AlertGroup {
	labels := make(prommodel.LabelSet, g.Labels.Len())
	for name, value := range g.Labels.All() {
		labels[prommodel.LabelName(name)] = prommodel.LabelValue(value)
	}
	return eventrecorder.NewAlertGroup(g.Key, labels, upstream.Key(g.Key).Hash(), g.Receiver, nil, "")
}

// Started records the start of the process.
func (r *Recorder) Started(version, build string) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData { return eventrecorder.NewAlertmanagerStartupEvent(version, build) })
}

// Stopped records the shutdown of the process.
func (r *Recorder) Stopped() {
	if r == nil {
		return
	}
	r.record(eventrecorder.NewAlertmanagerShutdownEvent)
}

// Created records an alert that is new to this node.
func (r *Recorder) Created(a *alert.Alert) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData { return eventrecorder.NewAlertCreatedEvent(a.ToUpstream()) })
}

// Grouped records that an alert joined a group.
func (r *Recorder) Grouped(g Group, a *alert.Alert) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData { return upstream.NewAlertGroupedEvent(g.info(), a.ToUpstream()) })
}

// Resolved records that a group dropped an alert after its resolved notification.
func (r *Recorder) Resolved(g Group, a *alert.Alert) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData { return upstream.NewAlertResolvedEvent(g.info(), a.ToUpstream()) })
}

// Notified records a delivered notification. ctx is the context that was passed
// to the integration.
func (r *Recorder) Notified(ctx context.Context, alerts []*upstreamalert.Alert, i upstream.Integration) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData {
		key, _ := upstream.ExtractGroupKey(ctx)
		labels, _ := upstream.GroupLabels(ctx)
		receiver, _ := upstream.ReceiverName(ctx)
		reason, _ := upstream.NotificationReason(ctx)
		n := eventrecorder.Notification{
			Group:       eventrecorder.NewAlertGroup(key.String(), labels, key.Hash(), receiver, nil, ""),
			Reason:      eventReasons[reason],
			Integration: i.Name(), IntegrationIdx: int64(i.Index()),
		}
		n.RepeatInterval, _ = upstream.RepeatInterval(ctx)
		for _, a := range alerts {
			n.Alerts = append(n.Alerts, eventrecorder.NewGroupedAlert(a))
			ref := eventrecorder.NewGroupedAlertReference(a.Fingerprint())
			if a.Resolved() {
				n.ResolvedAlerts = append(n.ResolvedAlerts, ref)
			} else {
				n.FiringAlerts = append(n.FiringAlerts, ref)
			}
		}
		return eventrecorder.NewNotificationEvent(n)
	})
}

// eventReasons maps the reason for a notification to its value in the event
// schema. Other reasons are recorded as unspecified.
var eventReasons = map[upstream.NotifyReason]eventrecorder.NotificationReason{
	upstream.ReasonFirstNotification:     eventrecorder.NotificationReasonFirstNotification,
	upstream.ReasonNewAlertsInGroup:      eventrecorder.NotificationReasonNewAlertsInGroup,
	upstream.ReasonNewResolvedAlerts:     eventrecorder.NotificationReasonNewResolvedAlerts,
	upstream.ReasonAllAlertsResolved:     eventrecorder.NotificationReasonAllAlertsResolved,
	upstream.ReasonRepeatIntervalElapsed: eventrecorder.NotificationReasonRepeatIntervalElapsed,
}

// Silenced records that silences mute an alert at a tick of its group.
func (r *Recorder) Silenced(ids []string, a *alert.Alert) {
	if r == nil {
		return
	}
	for _, id := range ids {
		r.record(func() eventrecorder.EventData {
			s := &silencepb.Silence{Id: id}
			if known, ok := r.opts.Silence(id); ok {
				s = SilenceProto(known)
			}
			u := a.ToUpstream()
			return eventrecorder.NewSilenceMutedAlertEvent(s, u.Fingerprint(), u.Labels)
		})
	}
}

// Inhibited records that an alert is inhibited at a tick of its group. sourceFingerprint identifies
// the inhibiting alert.
func (r *Recorder) Inhibited(sourceFingerprint uint64, a *alert.Alert) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData {
		u := a.ToUpstream()
		return eventrecorder.NewInhibitionMutedAlertEvent(nil, u.Fingerprint(),
			u.Labels, []prommodel.Fingerprint{prommodel.Fingerprint(sourceFingerprint)})
	})
}

// SilenceSet records that a silence was created or updated through this node.
func (r *Recorder) SilenceSet(s *model.Silence, created bool) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData {
		if created {
			return eventrecorder.NewSilenceCreatedEvent(SilenceProto(s))
		}
		return eventrecorder.NewSilenceUpdatedEvent(SilenceProto(s))
	})
}

// SilenceEnded records that a silence was expired through this node.
func (r *Recorder) SilenceEnded(id string) {
	if r == nil {
		return
	}
	if s, ok := r.opts.Silence(id); ok {
		r.SilenceSet(s, false)
	}
}

var matcherTypes = map[labels.MatchType]silencepb.Matcher_Type{
	labels.MatchEqual:     silencepb.Matcher_EQUAL,
	labels.MatchNotEqual:  silencepb.Matcher_NOT_EQUAL,
	labels.MatchRegexp:    silencepb.Matcher_REGEXP,
	labels.MatchNotRegexp: silencepb.Matcher_NOT_REGEXP,
}

// SilenceProto converts s to Alertmanager's type, without its annotations.
func SilenceProto(s *model.Silence) *silencepb.Silence {
	out := &silencepb.Silence{
		Id:        s.ID,
		StartsAt:  toTimestamp(s.StartsAt),
		EndsAt:    toTimestamp(s.EndsAt),
		UpdatedAt: toTimestamp(s.UpdatedAt),
		CreatedBy: s.CreatedBy,
		Comment:   s.Comment,
	}
	for _, set := range s.MatcherSets {
		ms := &silencepb.MatcherSet{}
		for _, m := range set {
			ms.Matchers = append(ms.Matchers, &silencepb.Matcher{Type: matcherTypes[match.UpstreamType(m.Type)], Name: m.Name, Pattern: m.Value})
		}
		out.MatcherSets = append(out.MatcherSets, ms)
	}
	return out
}

func toTimestamp(t model.Millis) *timestamppb.Timestamp { return timestamppb.New(t.Time()) }
