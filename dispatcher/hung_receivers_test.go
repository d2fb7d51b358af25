package dispatcher_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
)

// With the few permits of a small CPU limit, 200 groups hang. A healthy receiver gets 80 messages
// at most one response time later than it would otherwise.
func TestHungReceiversDelayNoOther(t *testing.T) {
	t.Parallel()
	const responseTime, groups = sec, 80
	timeToNotify := func(nodes, hung int) (took time.Duration) {
		var routes, receivers string
		var alerts []string
		for r := range hung {
			routes += fmt.Sprintf("{receiver: hung%d, matchers: [team=%[1]d]},", r)
			receivers += fmt.Sprintf("- {name: hung%d, webhook_configs: [{url: 'http://hung/'}]}\n", r)
			for n := range 200 / hung {
				alerts = append(alerts, fmt.Sprintf("a%d team=%d", n, r))
			}
		}
		yaml := "route: {receiver: hook, group_by: [alertname], group_wait: 1s, routes: [" + routes + "]}\n" +
			"receivers:\n- {name: hook, webhook_configs: [{url: 'http://hook/'}]}\n" + receivers
		withCluster(t, nodes, yaml, func(tc *testCluster) {
			tc.respond = func(ctx context.Context, n int, m *notify.Message) notify.Result {
				if m.Receiver == "hook" {
					return succeedsAfter(responseTime)(ctx, n, m)
				}
				return succeedsAfter(minute-time.Since(tc.t0))(ctx, n, m)
			}
			tc.fire(alerts...)
			tc.sleepUntil(5 * sec)
			tc.postStorm(groups)
			for len(tc.sentTo("hook")) < groups && took < minute {
				took += sec / 2
				tc.sleepUntil(5*sec + took)
			}
			tc.sleepUntil(2 * minute)
		}, func(o *dispatcher.Options) { o.MaxSends = 32 })
		return took
	}
	for _, nodes := range []int{1, 3} {
		want := timeToNotify(nodes, 0) + responseTime
		for _, hung := range []int{1, 5} {
			if got := timeToNotify(nodes, hung); got > want {
				t.Errorf("%d nodes and %d hung receivers: the healthy one waited %v, want at most %v", nodes, hung, got, want)
			}
		}
	}
}
