package notify_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	upstream "github.com/prometheus/alertmanager/alert"
	amnotify "github.com/prometheus/alertmanager/notify"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/fsm/model"
)

// A notifier that panics fails only its own message.
func TestPanicIsContained(t *testing.T) {
	var b bytes.Buffer
	i := notify.NewFake(func(context.Context, ...*upstream.Alert) (bool, error) {
		panic("out of cheese")
	}, slog.New(slog.NewTextHandler(&b, nil)))
	r := i.Send(t.Context(), notifytest.Message())
	if r.Err == nil || r.Retryable || r.Reason != "other" || !strings.Contains(r.Err.Error(), "out of cheese") {
		t.Errorf("Send() = %+v, want a permanent failure that quotes the panic", r)
	}
	if !strings.Contains(b.String(), "stack=") {
		t.Errorf("the stack is not logged: %s", b.String())
	}
}

// A notifier's context has the same values as in Alertmanager.
func TestContext(t *testing.T) {
	for reason, want := range map[model.Reason]string{
		model.ReasonFirst: "first notification", model.ReasonNewAlerts: "new alerts added", model.ReasonAllResolved: "all alerts resolved",
		model.ReasonSomeResolved: "some alerts resolved", model.ReasonRepeat: "repeat interval elapsed", model.ReasonDoubt: "unknown",
		model.ReasonAckEnded: "repeat interval elapsed", model.ReasonUnmuted: "repeat interval elapsed", model.ReasonEscalatedAgain: "repeat interval elapsed",
	} {
		i := notify.NewFake(func(ctx context.Context, as ...*upstream.Alert) (bool, error) {
			key, _ := amnotify.GroupKey(ctx)
			receiver, _ := amnotify.ReceiverName(ctx)
			group, _ := amnotify.GroupLabels(ctx)
			labels, _ := amnotify.RouteLabels(ctx)
			gotReason, _ := amnotify.NotificationReason(ctx)
			now, _ := amnotify.Now(ctx)
			repeat, _ := amnotify.RepeatInterval(ctx)
			got := fmt.Sprintln(key, receiver, group, labels, gotReason, now, repeat, len(as))
			wantValues := fmt.Sprintln(`{}/{severity="critical"}:{alertname="Down"}`, "a.b", `{alertname="Down"}`, `{team="core"}`, want, notifytest.AlertStart.Add(2*time.Hour), 4*time.Hour, 2)
			if got != wantValues {
				t.Errorf("%v: the context has\n%s\nwant\n%s", reason, got, wantValues)
			}
			return false, nil
		}, slog.New(slog.DiscardHandler))
		m := notifytest.Message()
		m.Reason = reason
		if r := i.Send(t.Context(), m); r.Err != nil {
			t.Error(r.Err)
		}
	}
}

// If an integration's new data is too large for the ledger, the previous data is kept.
func TestDataSizeIsLimited(t *testing.T) {
	size := model.MaxDataBytes - len("k")
	i := notify.NewFake(func(ctx context.Context, _ ...*upstream.Alert) (bool, error) {
		store, _ := amnotify.NflogStore(ctx)
		store.SetStr("k", strings.Repeat("x", size))
		return false, nil
	}, slog.New(slog.DiscardHandler))
	m := notifytest.Message()
	m.Data = model.Data{{Key: "old", Str: "v"}}
	size -= len("old") + len("v")
	if r := i.Send(t.Context(), m); r.Err != nil || len(r.Data) != 2 {
		t.Errorf("data at the size limit: got %d values and error %v, want 2 values", len(r.Data), r.Err)
	}
	size++
	if r := i.Send(t.Context(), m); r.Err != nil || fmt.Sprint(r.Data) != fmt.Sprint(m.Data) {
		t.Errorf("data over the size limit: got %d values and error %v, want the previous data", len(r.Data), r.Err)
	}
}

// A canceled send reports the cancellation.
func TestCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	i := notify.NewFake(func(ctx context.Context, _ ...*upstream.Alert) (bool, error) {
		cancel()
		return true, fmt.Errorf("send: %w", ctx.Err())
	}, slog.New(slog.DiscardHandler))
	if r := i.Send(ctx, notifytest.Message()); !errors.Is(r.Err, context.Canceled) || r.Reason != "contextCanceled" {
		t.Errorf("Send() = %+v, want context.Canceled with the reason contextCanceled", r)
	}
}
