package health

import (
	"testing"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// An integration is failing if it was tried recently and has not succeeded since.
func TestFindFailing(t *testing.T) {
	delivery := func(receiver string, o model.Outcome, ago time.Duration) model.Delivery {
		d := model.Delivery{
			Key: model.DeliveryKey{Receiver: receiver, Integration: "webhook[0]"}, Outcome: o, Stamp: model.Millis(now.Add(-ago).UnixMilli()),
		}
		if o != model.OutcomeSent {
			d.Error = "no route to " + receiver
			d.Tries = 2
		}
		return d
	}
	got := findFailing([]model.Delivery{
		delivery("broken", model.OutcomeFailed, time.Minute),
		delivery("recovered", model.OutcomeSent, 2*time.Minute),
		delivery("recovered", model.OutcomeFailed, 3*time.Minute),
		delivery("broken", model.OutcomeExpired, 4*time.Minute),
		delivery("broken", model.OutcomeFailed, 20*time.Minute),
		delivery("broken", model.OutcomeSent, 30*time.Minute),
		delivery("broken", model.OutcomeFailed, 40*time.Minute),
		delivery("long ago", model.OutcomeFailed, time.Hour),
	}, nil, now)
	want := doctor.FailingIntegration{Receiver: "broken", Integration: "webhook[0]", Times: 4, Since: now.Add(-20 * time.Minute), Error: "no route to broken"}
	if len(got) != 1 || !got[0].Since.Equal(want.Since) {
		t.Fatalf("findFailing = %+v, want %+v", got, want)
	}
	if got[0].Since = want.Since; got[0] != want {
		t.Errorf("findFailing = %+v, want %+v", got[0], want)
	}
}

// A partial failure is reported for a day, or until a notification reaches all recipients.
func TestFindPartlyFailing(t *testing.T) {
	delivery := func(receiver, problem string, ago time.Duration) model.Delivery {
		return model.Delivery{
			Key: model.DeliveryKey{Receiver: receiver, Integration: "email[0]"}, Outcome: model.OutcomeSent,
			Stamp: model.Millis(now.Add(-ago).UnixMilli()), Error: problem,
		}
	}
	got := findFailing([]model.Delivery{
		delivery("recovered", "", time.Hour), delivery("recovered", "not gone@example.org", 2*time.Hour),
		delivery("dead", "not gone@example.org", 4*time.Hour), delivery("dead", "not gone@example.org", 8*time.Hour), delivery("dead", "", 12*time.Hour),
		delivery("old", "not gone@example.org", 48*time.Hour),
	}, nil, now)
	if len(got) != 1 || got[0].Receiver != "dead" || !got[0].Partly || got[0].Times != 2 || got[0].Error != "not gone@example.org" {
		t.Errorf("findFailing = %+v, want two partial failures of receiver dead", got)
	}
}

var now = time.Date(2026, 11, 21, 8, 0, 0, 0, time.UTC)
