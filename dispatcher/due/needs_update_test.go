package due_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	upstream "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/nflog"
	"github.com/prometheus/alertmanager/nflog/nflogpb"
	amnotify "github.com/prometheus/alertmanager/notify"
	prommodel "github.com/prometheus/common/model"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/due"
	"tocsin/fsm/model"
)

func set(hs ...model.AlertHash) model.AlertSet { return model.NewAlertSet(hs...) }

func TestNeedsUpdate(t *testing.T) {
	const now, hour = model.Millis(100 * 3600_000), model.Millis(3600_000)
	notified := func(e model.Entry) *model.Entry {
		if e.Stamp == 0 {
			e.Stamp = now - 1000
		}
		return &e
	}
	for _, c := range []struct {
		name  string
		entry *model.Entry
		s     due.Situation
		want  model.Reason
	}{
		{"never notified, no alerts", nil, due.Situation{}, model.ReasonNone},
		{"never notified, fires", nil, due.Situation{Firing: set(1)}, model.ReasonFirst},
		{"never notified, resolved", nil, due.Situation{Resolved: set(1), SendResolved: true}, model.ReasonNone},
		{"notified", notified(model.Entry{Must: set(1, 2)}), due.Situation{Firing: set(1, 2)}, model.ReasonNone},
		{"stale view, notified since the tick", notified(model.Entry{Must: set(1), Stamp: now}), due.Situation{Firing: set(2), StaleView: true}, model.ReasonNone},
		{"stale view, notified before the tick", notified(model.Entry{Must: set(1)}), due.Situation{Firing: set(2), StaleView: true}, model.ReasonNewAlerts},
		{"stale view, reminder", notified(model.Entry{Must: set(1, 2), Stamp: now}), due.Situation{Firing: set(2), StaleView: true, Reminder: model.ReasonHandover}, model.ReasonHandover},
		{"one new alert", notified(model.Entry{Must: set(1)}), due.Situation{Firing: set(1, 2)}, model.ReasonNewAlerts},
		{"fires again after all resolved", notified(model.Entry{Resolved: set(1)}), due.Situation{Firing: set(1)}, model.ReasonFirst},
		{"one resolved, without send_resolved", notified(model.Entry{Must: set(1, 2)}), due.Situation{Firing: set(1), Resolved: set(2)}, model.ReasonNone},
		{"one resolved", notified(model.Entry{Must: set(1, 2)}), due.Situation{Firing: set(1), Resolved: set(2), SendResolved: true}, model.ReasonSomeResolved},
		{"one resolved, already notified", notified(model.Entry{Must: set(1), Resolved: set(2)}), due.Situation{Firing: set(1), Resolved: set(2), SendResolved: true}, model.ReasonNone},
		{"one disappeared without resolving", notified(model.Entry{Must: set(1, 2)}), due.Situation{Firing: set(1), SendResolved: true}, model.ReasonNone},
		{"all resolved", notified(model.Entry{Must: set(1)}), due.Situation{Resolved: set(1), SendResolved: true}, model.ReasonAllResolved},
		{"all resolved, without send_resolved", notified(model.Entry{Must: set(1)}), due.Situation{Resolved: set(1)}, model.ReasonAllResolved},
		{"all resolved, notified", notified(model.Entry{Resolved: set(1)}), due.Situation{Resolved: set(1), SendResolved: true}, model.ReasonNone},
		{"unknown alert resolved, known alert muted", notified(model.Entry{Must: set(1)}), due.Situation{Resolved: set(2), Muted: set(1), SendResolved: true}, model.ReasonNone},
		{"one known alert resolved, the other muted", notified(model.Entry{Must: set(1, 2)}), due.Situation{Resolved: set(2), Muted: set(1), SendResolved: true}, model.ReasonAllResolved},
		{"resolved while muted, beside one notified as resolved", notified(model.Entry{Must: set(1), Resolved: set(2)}), due.Situation{Resolved: set(2), ResolvedMuted: set(1), SendResolved: true}, model.ReasonNone},
		{"resolved while muted, beside a new resolution", notified(model.Entry{Must: set(1)}), due.Situation{Resolved: set(2), ResolvedMuted: set(1), SendResolved: true}, model.ReasonAllResolved},
		{"only muted", notified(model.Entry{Must: set(1)}), due.Situation{Muted: set(1), SendResolved: true}, model.ReasonNone},
		{"in doubt, fires", notified(model.Entry{Maybe: set(1)}), due.Situation{Firing: set(1)}, model.ReasonFirst},
		{"in doubt, fires beside another", notified(model.Entry{Must: set(2), Maybe: set(1)}), due.Situation{Firing: set(1, 2)}, model.ReasonNewAlerts},
		{"in doubt, nothing else, resolved", notified(model.Entry{Maybe: set(1)}), due.Situation{Resolved: set(1), SendResolved: true}, model.ReasonAllResolved},
		{"in doubt and notified as resolved", notified(model.Entry{Must: set(2), Maybe: set(1), Resolved: set(1)}), due.Situation{Firing: set(2), Resolved: set(1), SendResolved: true}, model.ReasonSomeResolved},
		{"in doubt, resolved", notified(model.Entry{Must: set(1), Maybe: set(2)}), due.Situation{Firing: set(1), Resolved: set(2), SendResolved: true}, model.ReasonSomeResolved},
		{"in doubt, resolved, without send_resolved", notified(model.Entry{Must: set(1), Maybe: set(2)}), due.Situation{Firing: set(1), Resolved: set(2)}, model.ReasonNone},
		{"in doubt, all resolved, without send_resolved", notified(model.Entry{Maybe: set(2)}), due.Situation{Resolved: set(2)}, model.ReasonAllResolved},
		{"in doubt, no longer in the group", notified(model.Entry{Must: set(1), Maybe: set(2)}), due.Situation{Firing: set(1), SendResolved: true}, model.ReasonNone},
		{"repeat", notified(model.Entry{Must: set(1), Stamp: now - hour - 1}), due.Situation{Firing: set(1)}, model.ReasonRepeat},
		{"repeat not yet", notified(model.Entry{Must: set(1), Stamp: now - hour}), due.Situation{Firing: set(1)}, model.ReasonNone},
		{"timed out, no repeat", notified(model.Entry{Must: set(1), Stamp: now - 9*hour}), due.Situation{Firing: set(1), OnlyTimedOut: true}, model.ReasonNone},
		{"timed out, reminder", notified(model.Entry{Must: set(1)}), due.Situation{Firing: set(1), OnlyTimedOut: true, Reminder: model.ReasonEscalatedAgain}, model.ReasonEscalatedAgain},
		{"acknowledged, no repeat", notified(model.Entry{Must: set(1), Stamp: now - 9*hour}), due.Situation{Firing: set(1), Acked: true}, model.ReasonNone},
		{"acknowledged, no repeat after a wrong clock", notified(model.Entry{Must: set(1), Stamp: now + 20000*hour}), due.Situation{Firing: set(1), Acked: true}, model.ReasonNone},
		{"acknowledged, new alert", notified(model.Entry{Must: set(1)}), due.Situation{Firing: set(1, 2), Acked: true}, model.ReasonNewAlerts},
		{"acknowledged, one resolved", notified(model.Entry{Must: set(1, 2)}), due.Situation{Firing: set(1), Resolved: set(2), SendResolved: true, Acked: true}, model.ReasonSomeResolved},
		{"some recipients missed the last message", notified(model.Entry{Must: set(1), Stamp: now - 9*hour}), due.Situation{Firing: set(1), Acked: true, Unfinished: true}, model.ReasonDoubt},
		{"resolved alerts are not repeated", notified(model.Entry{Resolved: set(1), Stamp: now - 9*hour}), due.Situation{Resolved: set(1), SendResolved: true}, model.ReasonNone},
		{"stamp 30s in the future", notified(model.Entry{Must: set(1), Stamp: now + 30_000}), due.Situation{Firing: set(1)}, model.ReasonNone},
		{"stamp an hour in the future", notified(model.Entry{Must: set(1), Stamp: now + hour}), due.Situation{Firing: set(1)}, model.ReasonNone},
		{"stamp years in the future", notified(model.Entry{Must: set(1), Stamp: now + 20000*hour}), due.Situation{Firing: set(1)}, model.ReasonRepeat},
	} {
		c.s.Repeat, c.s.Tick, c.s.Now = time.Hour, now, now
		if got := due.NeedsUpdate(c.entry, c.s); got != c.want {
			t.Errorf("%s: NeedsUpdate() = %s, want %s", c.name, got, c.want)
		}
	}
}

// NeedsUpdate agrees with Alertmanager's dedup stage wherever Alertmanager's log can express the
// same state: nothing in doubt, nothing muted, no wrong clock, and a message about all alerts that
// fired before.
func TestNeedsUpdateAsAlertmanager(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		states := rapid.SliceOfN(rapid.IntRange(0, 2), 5, 5).Draw(t, "where") // 0 absent, 1 firing, 2 resolved
		known := rapid.SliceOfN(rapid.IntRange(0, 2), 5, 5).Draw(t, "known")
		fresh, sendResolved := rapid.Bool().Draw(t, "fresh"), rapid.Bool().Draw(t, "sendResolved")
		age := rapid.Int64Range(0, 4).Draw(t, "age")
		tick := time.Unix(1_700_000_000, 0)

		var alerts []*upstream.Alert
		s := due.Situation{SendResolved: sendResolved, Repeat: 2 * time.Minute, Tick: model.Millis(tick.UnixMilli()), Now: model.Millis(tick.UnixMilli())}
		entry := model.Entry{Stamp: s.Tick - model.Millis(age*60_000)}
		for i := range states {
			a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": string(rune('a' + i))}))
			h := set(model.AlertHash(xxhash.Sum64String("alertname\xff" + a.Name() + "\xff"))) // as Alertmanager hashes
			u := a.ToUpstream()
			u.StartsAt = tick.Add(-time.Hour)
			switch states[i] {
			case 1:
				s.Firing = s.Firing.Union(h)
				alerts = append(alerts, u)
			case 2:
				s.Resolved = s.Resolved.Union(h)
				u.EndsAt = tick.Add(-time.Minute)
				alerts = append(alerts, u)
			}
			switch known[i] {
			case 1:
				entry.Must = entry.Must.Union(h)
			case 2:
				entry.Resolved = entry.Resolved.Union(h)
			}
		}
		if len(alerts) == 0 {
			return
		}
		var e *model.Entry
		if !fresh {
			e = &entry
		}
		got := due.NeedsUpdate(e, s)
		if want := upstreamReason(t, e, alerts, sendResolved, s.Repeat, tick); got.String() != want {
			t.Fatalf("NeedsUpdate() = %s, want Alertmanager's %s; entry %+v, situation %+v", got, want, e, s)
		}
	})
}

// upstreamReason returns the reason that Alertmanager's dedup stage gives.
func upstreamReason(t *rapid.T, e *model.Entry, alerts []*upstream.Alert, sendResolved bool, repeat time.Duration, now time.Time) string {
	log := &fixedLog{}
	if e != nil {
		log.entry = &nflogpb.Entry{Timestamp: timestamppb.New(time.UnixMilli(int64(e.Stamp)))}
		for _, h := range e.Must {
			log.entry.FiringAlerts = append(log.entry.FiringAlerts, uint64(h))
		}
		for _, h := range e.Resolved {
			log.entry.ResolvedAlerts = append(log.entry.ResolvedAlerts, uint64(h))
		}
	}
	stage := amnotify.NewDedupStage(resolvedSender(sendResolved), log, &nflogpb.Receiver{})
	ctx := amnotify.WithNow(context.Background(), now)
	ctx = amnotify.WithGroupKey(ctx, "group")
	ctx = amnotify.WithGroupLabels(ctx, prommodel.LabelSet{})
	ctx = amnotify.WithRepeatInterval(ctx, repeat)
	ctx, out, err := stage.Exec(ctx, slog.New(slog.DiscardHandler), alerts...)
	if err != nil {
		t.Fatal(err)
	}
	if len(out) == 0 {
		return model.ReasonNone.String()
	}
	reason, ok := amnotify.NotificationReason(ctx)
	if !ok {
		t.Fatal("the dedup stage set no notification reason")
	}
	return reason.String()
}

type fixedLog struct{ entry *nflogpb.Entry }

func (l *fixedLog) Log(*nflogpb.Receiver, string, []uint64, []uint64, []uint64, *nflog.Store, time.Duration) error {
	return nil
}

func (l *fixedLog) Query(...nflog.QueryParam) ([]*nflogpb.Entry, error) {
	if l.entry == nil {
		return nil, nflog.ErrNotFound
	}
	return []*nflogpb.Entry{l.entry}, nil
}

type resolvedSender bool

func (s resolvedSender) SendResolved() bool { return bool(s) }
