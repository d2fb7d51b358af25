package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/why"
	"tocsin/httpapi/access"
)

// Receivers take test messages.
type Receivers interface {
	// Try has the errors of dispatcher.Dispatcher.Try.
	Try(context.Context, dispatcher.Trial) ([]dispatcher.Tried, error)
}

// testReceiver sends a test message to a receiver, and says what each service answered.
func (p *Pages) testReceiver(c echo.Context) error {
	ctx := c.Request().Context()
	if err := access.MayTest(ctx, c.QueryParam("receiver")); err != nil {
		return p.showNotifications(c, http.StatusForbidden, &toast{Text: "Not tested: " + err.Error() + "."})
	}
	tried, err := p.opts.Receivers.Try(ctx, dispatcher.Trial{Receiver: c.QueryParam("receiver"), By: access.Actor(ctx).Name})
	switch {
	case errors.Is(err, dispatcher.ErrNoReceiver), errors.Is(err, dispatcher.ErrTrying):
		return p.showNotifications(c, http.StatusConflict, &toast{Text: "Not tested: " + err.Error() + "."})
	case err != nil:
		p.opts.Logger.Error("A receiver could not be tested", "err", err)
		return p.showNotifications(c, http.StatusInternalServerError, &toast{Text: "Not tested: the reason is in the log of this node."})
	}
	return p.showNotifications(c, 0, &toast{Text: answersOf(tried)})
}

func answersOf(tried []dispatcher.Tried) string {
	if len(tried) == 0 {
		return "This receiver has no integrations: no one is notified."
	}
	parts := make([]string, len(tried))
	for i := range tried {
		t := &tried[i]
		parts[i] = fmt.Sprintf("%s took the test message in %d ms.", why.IntegrationName(t.Integration), t.Took.Milliseconds())
		if t.Err != nil {
			parts[i] = fmt.Sprintf("%s failed: %s.", why.IntegrationName(t.Integration), strings.TrimSuffix(clip(t.Err.Error()), "."))
		}
	}
	return strings.Join(parts, " ")
}
