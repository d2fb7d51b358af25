package event

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"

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

// Group is a group of alerts.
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

// Stopped records its end.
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

// Grouped records that an alert came into a group.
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
			if ref := eventrecorder.NewGroupedAlertReference(a.Fingerprint()); a.Resolved() {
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
				s = silenceOf(known)
			}
			u := a.ToUpstream()
			return eventrecorder.NewSilenceMutedAlertEvent(s, u.Fingerprint(), u.Labels)
		})
	}
}

// Inhibited records that an alert inhibits another at a tick of its group.
func (r *Recorder) Inhibited(by uint64, a *alert.Alert) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData {
		u := a.ToUpstream()
		return eventrecorder.NewInhibitionMutedAlertEvent(nil, u.Fingerprint(), u.Labels, []prommodel.Fingerprint{prommodel.Fingerprint(by)})
	})
}

// SilenceSet records a silence that was made or changed through this node.
func (r *Recorder) SilenceSet(s *model.Silence, created bool) {
	if r == nil {
		return
	}
	r.record(func() eventrecorder.EventData {
		if created {
			return eventrecorder.NewSilenceCreatedEvent(silenceOf(s))
		}
		return eventrecorder.NewSilenceUpdatedEvent(silenceOf(s))
	})
}

// SilenceEnded records that a silence was ended through this node.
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

func silenceOf(s *model.Silence) *silencepb.Silence {
	out := &silencepb.Silence{
		Id: s.ID, StartsAt: stamp(s.StartsAt), EndsAt: stamp(s.EndsAt), UpdatedAt: stamp(s.UpdatedAt), CreatedBy: s.CreatedBy, Comment: s.Comment,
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

func stamp(t model.Millis) *timestamppb.Timestamp { return timestamppb.New(t.Time()) }

// Recorder writes events down. All methods may be called from several goroutines,
// and do nothing for nil.
type Recorder struct {
	opts RecorderOptions
	to   eventrecorder.Recorder
	// ctx is one in which Alertmanager's package records.
	ctx context.Context
}

// RecorderOptions are what a Recorder is made of.
type RecorderOptions struct {
	// Instance names this node in every event.
	Instance string
	// Dir is what relative paths of files start from.
	Dir string
	// Silence finds a silence by its ID, so that events can show it.
	Silence    func(id string) (*model.Silence, bool)
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// NewRecorder makes a Recorder without outputs. Close must be called.
func NewRecorder(o RecorderOptions) *Recorder {
	return &Recorder{
		opts: o, ctx: eventrecorder.WithEventRecording(context.Background()),
		to: eventrecorder.NewRecorderFromConfig(eventrecorder.Config{}, o.Instance, o.Logger, o.Registerer),
	}
}

// Apply follows the key event_recorder of a configuration.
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
	r.to.ApplyConfig(c)
}

// Close writes what is queued.
func (r *Recorder) Close() error {
	if r == nil {
		return nil
	}
	return r.to.Close()
}

func (r *Recorder) record(build func() eventrecorder.EventData) { r.to.RecordEvent(r.ctx, build) }

// CountOutputs is how many outputs a configuration asks for.
func CountOutputs(c eventrecorder.Config) int {
	return len(c.FileOutputs) + len(c.WebhookOutputs) + len(c.KafkaOutputs) + len(c.StdoutOutputs)
}
