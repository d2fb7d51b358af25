package app

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/httpapi/doctor"
)

func TestUnreachedReceiversAreWarnedOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u unreached
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var broken atomic.Bool
		broken.Store(true)
		go func() {
			_ = u.follow(ctx, func() []doctor.FailingIntegration {
				if !broken.Load() {
					return nil
				}
				return []doctor.FailingIntegration{{Receiver: "team", Integration: "webhook[0]", Times: 24, Since: time.Now(), Error: "refused"}}
			})
		}()
		if got := u.warnings(); got != nil {
			t.Errorf("before the first look: %q", got)
		}
		time.Sleep(lookEvery + time.Second)
		if got := u.warnings(); len(got) != 1 || !strings.Contains(got[0], "nothing gets through to team/webhook[0] since 2000-01-01 00:00:10 UTC, 24 times") {
			t.Errorf("warnings %q", got)
		}
		broken.Store(false)
		time.Sleep(lookEvery)
		if got := u.warnings(); len(got) != 0 {
			t.Errorf("when it is reached again: %q", got)
		}
	})
}
