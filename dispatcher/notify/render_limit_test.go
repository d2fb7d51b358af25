package notify_test

import (
	"context"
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
