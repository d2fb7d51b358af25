package dispatcher_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Recipients that missed a message get it at the next tick, without the other recipients. While
// they are unreachable, each node tries once per tick, and new alerts are not delayed.
func TestMissedRecipientsAreRenotified(t *testing.T) {
	withCluster(t, 2, simpleConfig("1s", "1m", "4h"), func(tc *testCluster) {
		var mu sync.Mutex
		var got []string
		busy := model.Data{{Key: "tocsin.later", Kind: model.DatumStr, Str: "busy@example.org"}}
		tc.respond = func(_ context.Context, _ int, m *notify.Message) notify.Result {
			mu.Lock()
			defer mu.Unlock()
			at := time.Since(tc.t0).Round(time.Minute)
			got = append(got, fmt.Sprintf("%s %d %v", at, len(m.Alerts), m.PendingOnly))
			if m.PendingOnly && at < 3*time.Minute {
				return notify.Result{Err: errRefused, Retryable: true, Unsent: true, Data: m.Data}
			}
			if m.PendingOnly {
				return notify.Result{}
			}
			return notify.Result{Data: busy}
		}
		tc.fire("a")
		tc.sleepUntil(90 * time.Second)
		tc.fire("b")
		tc.sleepUntil(30 * time.Minute)
		mu.Lock()
		defer mu.Unlock()
		want := []string{"0s 1 false", "1m0s 1 true", "1m0s 1 true", "2m0s 2 false", "3m0s 2 true"}
		if !slices.Equal(got, want) {
			t.Errorf("notified %q, want %q", got, want)
		}
	})
}
