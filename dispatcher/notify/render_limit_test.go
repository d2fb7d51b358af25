package notify_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
)

func TestRenderLimit(t *testing.T) {
	const (
		slack = `slack_configs: [{api_url: "http://slack.example/"}]`
		email = `email_configs: [{to: a@example.com, from: b@example.com, smarthost: "mail.example:25"}]`
		ms    = time.Millisecond
	)
	for _, c := range []struct {
		name, integration string
		rendering         time.Duration
		wantStarts        []time.Duration
	}{
		{"a request frees the slot", slack, 10 * ms, []time.Duration{0, 10 * ms, 20 * ms}},
		{"an email frees the slot", email, 10 * ms, []time.Duration{0, 10 * ms, 20 * ms}},
		{"a stuck attempt loses the slot", slack, time.Second, []time.Duration{0, 100 * ms, 200 * ms}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				slowDial := func(context.Context, string, string) (net.Conn, error) {
					time.Sleep(time.Second)
					return nil, net.ErrClosed
				}
				text := "route: {receiver: team}\nreceivers: [{name: team, " + c.integration + "}]"
				i := notifytest.LoadIntegrations(t, text, config.Options{Dial: slowDial})[0]
				limit := notify.NewRenderLimit(1)
				began := time.Now()
				starts := make([]time.Duration, len(c.wantStarts))
				var wg sync.WaitGroup
				for n := range starts {
					m := notifytest.Message()
					m.RenderLimit = limit
					m.Check = func() error { // runs in the slot, and stands in for the templates
						starts[n] = time.Since(began)
						time.Sleep(c.rendering)
						return nil
					}
					wg.Go(func() { i.Send(t.Context(), m) })
				}
				wg.Wait()
				time.Sleep(time.Second) // a failure aborts the other attempts, but not their dials
				slices.Sort(starts)
				if !slices.Equal(starts, c.wantStarts) {
					t.Errorf("attempts started after %v, want %v", starts, c.wantStarts)
				}
			})
		})
	}
}

// Five notifications for a pager are due just after 30 chat messages.
func TestPagerDoesNotWaitForAllChatMessages(t *testing.T) {
	const (
		slack     = `slack_configs: [{api_url: "http://slack.example/"}]`
		webhook   = `webhook_configs: [{url: "http://hook.example/"}]`
		pagerduty = `pagerduty_configs: [{routing_key: key}]`
		rendering = 10 * time.Millisecond
	)
	for _, c := range []struct {
		name, pager, chat string
		chatReceivers     int
		chatTimeout       time.Duration
	}{
		{"paging service", pagerduty, slack, 3, time.Minute},
		{"pager behind a webhook", webhook, slack, 3, time.Minute},
		{"both behind webhooks", webhook, webhook, 1, time.Minute},
		{"chat messages time out in the queue", webhook, webhook, 3, rendering / 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				limit := notify.NewRenderLimit(1)
				send := func(ctx context.Context, wg *sync.WaitGroup, receiver, integration string, messages int) {
					text := fmt.Sprintf("route: {receiver: %s}\nreceivers: [{name: %[1]s, %s}]", receiver, integration)
					i := notifytest.LoadIntegrations(t, text, config.Options{})[0]
					for range messages {
						m := notifytest.Message()
						m.RenderLimit = limit
						m.Check = func() error { // runs in the slot, and stands in for the templates
							time.Sleep(rendering)
							return net.ErrClosed
						}
						wg.Go(func() { i.Send(ctx, m) })
					}
				}
				ctx, cancel := context.WithTimeout(t.Context(), c.chatTimeout)
				defer cancel()
				var chat, pager sync.WaitGroup
				for n := range c.chatReceivers {
					send(ctx, &chat, fmt.Sprint("chat", n), c.chat, 30/c.chatReceivers)
				}
				synctest.Wait()
				began := time.Now()
				send(t.Context(), &pager, "pager", c.pager, 5)
				pager.Wait()
				if rendered := int(time.Since(began) / rendering); rendered > 11 {
					t.Errorf("the pager was done after %d messages, want at most 11", rendered)
				}
				chat.Wait()
			})
		})
	}
}
