package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"tocsin/cmd/internal/install"
	"tocsin/dispatcher/loop"
	"tocsin/httpapi/client"
)

const (
	// requestTimeout limits reading from a running program.
	requestTimeout = 30 * time.Second
	// carryTimeout is how long a program that has just started may take to accept the alerts.
	carryTimeout = time.Minute
	// carryInterval is short, because the alerts should arrive before Prometheus's next update.
	carryInterval = 10 * time.Millisecond
	// unitCheckInterval is how often a wait for a program checks that it still runs.
	unitCheckInterval = time.Second
	// inhibitionDelay is the head start of the alerts that may inhibit others. Alertmanager notifies of an old
	// alert at once, but applies inhibitions in the background, and doesn't tell when it has.
	inhibitionDelay = time.Second
	// carryBatch keeps a request below the limit on its size.
	carryBatch = 500
)

// program is Alertmanager or Tocsin on this machine.
type program struct {
	unit string
	api  *client.Client
}

// carrier takes the alerts from the program that stops to the one that starts.
type carrier struct {
	alerts []client.Alert
	readAt time.Time
	// warn reports a problem that is no reason to undo the switch.
	warn func(string)
}

// read remembers the alerts of a program.
func (c *carrier) read(ctx context.Context, from program) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c.readAt = time.Now()
	c.alerts, err = from.api.Alerts(ctx, client.AlertQuery{Active: true, Silenced: true, Inhibited: true, Unprocessed: true})
	return err
}

// stopStep stops a program. If the switch fails, the program gets its alerts back.
func (c *carrier) stopStep(p program) install.Step {
	return install.StopStep(p.unit, func(ctx context.Context, m *install.Machine) error { return c.post(ctx, m, p) })
}

// postStep posts the alerts. It also proves that the new program serves its API.
func (c *carrier) postStep(to program) install.Step {
	return install.Action{
		Description: "post the alerts to " + to.unit,
		Apply: func(ctx context.Context, m *install.Machine) (install.UndoFunc, error) {
			return nil, c.post(ctx, m, to)
		},
	}
}

// post posts all alerts, the inhibited ones last.
func (c *carrier) post(ctx context.Context, m *install.Machine, to program) error {
	var first, inhibited []client.Alert
	for _, a := range c.alerts {
		if len(a.Status.InhibitedBy) > 0 {
			inhibited = append(inhibited, a)
		} else {
			first = append(first, a)
		}
	}
	if err := c.postWhenReady(ctx, m, to, first); err != nil || len(inhibited) == 0 {
		return err
	}
	if !loop.Sleep(ctx, inhibitionDelay) {
		return ctx.Err()
	}
	return c.postWhenReady(ctx, m, to, inhibited)
}

// postWhenReady posts alerts as soon as a program that has just started accepts them. It posts an empty list too.
func (c *carrier) postWhenReady(ctx context.Context, m *install.Machine, to program, alerts []client.Alert) error {
	left, checked := alerts, time.Now()
	return poll(ctx, carryTimeout, carryInterval, func(ctx context.Context) error {
		for {
			batch := left[:min(len(left), carryBatch)]
			err := to.api.PostAlerts(ctx, c.postable(batch)...)
			response, isResponse := errors.AsType[*client.Error](err)
			switch {
			case err == nil:
			case isResponse && response.Status == http.StatusBadRequest && len(batch) > 0:
				// Both programs keep the valid alerts of such a request. Prometheus's own posts fare no better.
				c.warn(fmt.Sprintf("%s rejects some alerts: %s", to.unit, response.Message))
			case isResponse && response.Status == http.StatusUnauthorized: // the client's own hint names other flags
				return fmt.Errorf("%s rejects the credentials\nHint: %s", to.unit, credentialsFix)
			case isResponse && response.Status < http.StatusInternalServerError:
				return fmt.Errorf("%s responds with status %d: %w", to.api.Address(), response.Status, err)
			case time.Since(checked) < unitCheckInterval:
				return fmt.Errorf("%w: %w", errNotYet, err)
			default:
				checked = time.Now()
				if u, unitErr := m.ReadUnit(ctx, to.unit); unitErr == nil && u.IsStopped() {
					return fmt.Errorf("%s has stopped\nHint: see `journalctl -u %[1]s`", to.unit)
				}
				return fmt.Errorf("%w: %w", errNotYet, err)
			}
			left = left[len(batch):]
			if len(left) == 0 {
				return nil
			}
		}
	})
}

// postable converts alerts. The time of the switch doesn't count toward their timeout, because their
// sources could not renew them meanwhile.
func (c *carrier) postable(alerts []client.Alert) []client.PostableAlert {
	out, gap := make([]client.PostableAlert, len(alerts)), time.Since(c.readAt)
	for i, a := range alerts {
		out[i] = client.PostableAlert{
			Labels:       a.Labels,
			Annotations:  a.Annotations,
			StartsAt:     a.StartsAt,
			EndsAt:       a.EndsAt.Add(gap),
			GeneratorURL: a.GeneratorURL,
		}
	}
	return out
}
