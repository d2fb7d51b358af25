package dispatcher

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender"
)

// slowSubstitute accepts a notification after a delay.
type slowSubstitute struct {
	noopIntegration
	delay    time.Duration
	accepted bool
}

func (s *slowSubstitute) Send(ctx context.Context, _ *notify.Message) notify.Result {
	select {
	case <-ctx.Done():
	case <-time.After(s.delay):
		s.accepted = true
	}
	return notify.Result{Err: ctx.Err()}
}

func TestHangingSubstituteDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		healthy := &slowSubstitute{delay: 8 * time.Second}
		res := (&substitutes{all: []sender.Integration{&slowSubstitute{delay: time.Hour}, healthy}}).Send(ctx, &notify.Message{})
		if res.Err == nil || !healthy.accepted {
			t.Errorf("the error is %v, and the healthy one accepted: %t; want a timeout and true", res.Err, healthy.accepted)
		}
	})
}
