package ui

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/why"
	"tocsin/httpapi/access"
)

// testReceiver sends a test notification to a receiver, and shows the result for each integration.
func (u *UI) testReceiver(c echo.Context) error {
	ctx := c.Request().Context()
	if err := access.CheckReceiverTest(ctx, c.QueryParam("receiver")); err != nil {
		return u.showNotifications(c, http.StatusForbidden, &toast{Text: "Not tested: " + err.Error() + "."})
	}
	results, err := u.svc.Receivers.SendTest(ctx, access.Actor(ctx), dispatcher.TestRequest{Receiver: c.QueryParam("receiver"), By: access.Actor(ctx).Name})
	switch {
	case errors.Is(err, dispatcher.ErrNoReceiver), errors.Is(err, dispatcher.ErrTestInProgress):
		return u.showNotifications(c, http.StatusConflict, &toast{Text: "Not tested: " + err.Error() + "."})
	case err != nil:
		u.logger.Error("Failed to test receiver", "err", err)
		return u.showNotifications(c, http.StatusInternalServerError, &toast{Text: "Not tested: see the node's log."})
	}
	return u.showNotifications(c, 0, &toast{Text: describeTestResults(results)})
}

func describeTestResults(results []dispatcher.TestResult) string {
	if len(results) == 0 {
		return "This receiver has no integrations: no one is notified."
	}
	parts := make([]string, len(results))
	for i := range results {
		t := &results[i]
		parts[i] = fmt.Sprintf("%s accepted the test notification in %d ms.", why.IntegrationName(t.Integration), t.Result.Took.Milliseconds())
		if t.Result.Err != nil {
			parts[i] = fmt.Sprintf("%s failed: %s.", why.IntegrationName(t.Integration), strings.TrimSuffix(clip(t.Result.Err.Error()), "."))
		}
	}
	return strings.Join(parts, " ")
}
