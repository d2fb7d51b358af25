package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/service/tally"
	"tocsin/dispatcher/service/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// getReceiverTest asks before a test is sent, because the test may wake someone.
func (u *UI) getReceiverTest(c echo.Context) error {
	receiver, integration := c.QueryParam("receiver"), c.QueryParam("integration")
	if err := access.CheckReceiverTest(c.Request().Context(), receiver); err != nil {
		b := commentBody{Back: "notifications", Lead: sentence(err.Error())}
		return u.show(c, "comment", frame{Status: http.StatusForbidden, Title: "Test", Tab: "Notifications", Body: b})
	}
	ids := u.svc.Receivers.RunningConfig().Integrations[receiver]
	identity := identityOf(ids, integration)
	name := clip(why.IntegrationNameAmong(ids, identity) + " of " + receiver)
	b := commentBody{Back: "notifications", Lead: name + " is not configured."}
	if slices.Contains(ids, identity) {
		b.Lead = "Send a test to " + name + "?"
		b.Hint = "The test is a critical alert named TocsinTest. It may wake someone, and may open an incident. To close it, run:"
		b.Command = "tocsin receiver test " + model.ShellQuote(receiver) + " --resolved"
		b.Action, b.Button = testURL(receiver, integration), "Send the test"
		if u.svc.IsShadow {
			b.Hint, b.Command = "This is a shadow, so the test is rendered, but not sent.", ""
		}
	}
	return u.show(c, "comment", frame{Title: "Test", Tab: "Notifications", Body: b})
}

// identityOf returns the one of ids that has the given public name. For any other name, it returns a value that
// matches no integration, so that no one can test a guess at an identity. An empty name stays empty.
func identityOf(ids []string, name string) string {
	if i := slices.IndexFunc(ids, func(id string) bool { return notify.PublicName(ids, id) == name }); i >= 0 {
		return ids[i]
	}
	if end := strings.IndexAny(name, "[/"); end > 0 {
		return name[:end]
	}
	return name
}

// testURL returns the address of a test. integration is a notify.PublicName.
func testURL(receiver, integration string) string {
	return buildURL("receiver-test", "receiver", receiver, "integration", integration)
}

// testReceiver sends a test notification to an integration, and shows the result.
func (u *UI) testReceiver(c echo.Context) error {
	ctx := c.Request().Context()
	if err := access.CheckReceiverTest(ctx, c.QueryParam("receiver")); err != nil {
		return u.showNotifications(c, http.StatusForbidden, &toast{Text: "Not tested: " + err.Error() + "."})
	}
	identity := identityOf(u.svc.Receivers.RunningConfig().Integrations[c.QueryParam("receiver")], c.QueryParam("integration"))
	results, err := u.svc.Receivers.SendTest(ctx, access.Actor(ctx), dispatcher.TestRequest{
		Receiver: c.QueryParam("receiver"), Integration: identity, By: access.DisplayName(access.Actor(ctx)),
	})
	switch {
	case errors.Is(err, dispatcher.ErrNoReceiver), errors.Is(err, dispatcher.ErrNoIntegration), errors.Is(err, dispatcher.ErrTestInProgress):
		return u.showNotifications(c, http.StatusConflict, &toast{Text: "Not tested: " + err.Error() + "."})
	case err != nil:
		u.logger.Error("Failed to test receiver", "err", err)
		return u.showNotifications(c, http.StatusInternalServerError, &toast{Text: "Not tested: see the node's log."})
	}
	return u.finish(c, fixedResult("notifications", u.describeTestResults(c.QueryParam("receiver"), results)))
}

// failedTests returns the failed tests of running integrations that no test or delivery has followed.
func (vb *viewBuilder) failedTests(day tally.Day, peers []model.Peer) (rows []historyRow) {
	hasLater := make(map[tally.Key]bool)
	for _, t := range slices.Backward(day.Tests) {
		key := tally.Key{Receiver: t.Receiver, Integration: t.Integration}
		if !t.Passed && !hasLater[key] && day.Integrations[key].LastSent < t.At &&
			slices.Contains(vb.running().Integrations[t.Receiver], t.Integration) {
			rows = append(rows, vb.testRow(t, peers))
		}
		hasLater[key] = true
	}
	return rows
}

func (u *UI) describeTestResults(receiver string, results []dispatcher.TestResult) string {
	if len(results) == 0 {
		return "This receiver has no integrations to test."
	}
	parts, running := make([]string, len(results)), u.svc.Receivers.RunningConfig().Integrations
	for i := range results {
		t := &results[i]
		name := why.IntegrationNameAmong(running[cmp.Or(t.Member, receiver)], t.Integration)
		parts[i] = fmt.Sprintf("%s accepted the test notification in %d ms.", name, t.Result.Took.Milliseconds())
		if t.Result.Note == model.ShadowNote {
			parts[i] = "This shadow would have notified " + name + ". Nothing was sent."
		}
		if t.Result.Err != nil {
			parts[i] = fmt.Sprintf("%s failed: %s.", name, strings.TrimSuffix(clip(t.Result.Err.Error()), "."))
		}
	}
	// A template or a recipient may depend on a label. That explains no failure that a retry could repair.
	if slices.ContainsFunc(results, func(t dispatcher.TestResult) bool { return t.Result.Err != nil && !t.Result.Retryable }) {
		parts = append(parts, fmt.Sprintf("The test alert has only the labels %s.", dispatcher.TestRequest{}.AlertLabels()))
	}
	return strings.Join(parts, " ")
}
