package v2

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/httpapi/ingest"
	"tocsin/httpapi/respond"
)

// listFilter holds the query parameters of a listing of alerts or groups.
type listFilter struct {
	filter    alert.Filter
	receivers *receiverFilter
	// If one of these is false, alerts in that state are left out.
	active, silenced, inhibited bool
}

func (a *API) parseListFilter(q url.Values) (listFilter, error) {
	filter, err := parseFilter(q)
	if err != nil {
		return listFilter{}, err
	}
	receivers, err := parseReceiverFilter(q, a.config())
	return listFilter{filter, receivers, boolParam(q, "active"), boolParam(q, "silenced"), boolParam(q, "inhibited")}, err
}

func (s *listFilter) matchesState(st *dispatcher.AlertStatus) bool {
	return (s.active || st.State != dispatcher.StateActive) &&
		(s.silenced || len(st.SilencedBy) == 0) &&
		(s.inhibited || len(st.InhibitedBy) == 0)
}

func (a *API) getAlerts(c echo.Context) error {
	s, err := a.parseListFilter(c.QueryParams())
	if err != nil {
		return err
	}
	wanted, err := parseFingerprints(c.QueryParams())
	if err != nil {
		return err
	}
	onlyStatus := c.QueryParam(paramOnly) == "status"
	escalated := a.escalatedAlerts(s.receivers)
	b := newStreamWriter(c.Response(), alert.ZoneOf(a.now()))
	defer b.release()
	b.buf = append(b.buf, '[')
	first := true
	ctx, now := c.Request().Context(), a.now()
	describe, justBefore := a.svc.Dispatcher.Describer(now), now.Add(-1) // an alert is still listed at the instant it ends
	for r := range a.svc.Alerts.Candidates(s.filter) {
		if ctx.Err() != nil {
			break
		}
		if al := r.Load(); al.Resolved(justBefore) || !s.filter.Match(al.Labels) || len(wanted) > 0 && !wanted[al.Fingerprint] {
			continue
		}
		al := describe(r)
		if !s.receivers.matchesAny(al.Receivers) && !escalated[al.Alert.Hash] || !s.matchesState(al.Status) {
			continue
		}
		if !first {
			b.buf = append(b.buf, ',')
		}
		first = false
		switch {
		case !onlyStatus:
			b.appendAlert(&al)
		case al.Status.State == dispatcher.StateActive: // the empty lists would triple the client's work
			b.appendRaw(`{"status":{"state":"active"}}`)
		default:
			b.buf = append(appendStatus(append(b.buf, '{'), al.Status), '}')
		}
		if !b.flushIfFull() {
			break
		}
	}
	b.buf = append(b.buf, ']')
	a.logDisconnect(c, b.finish())
	return nil
}

// logDisconnect logs the error, if any, of writing to a client that has disconnected.
func (a *API) logDisconnect(c echo.Context, err error) {
	if err != nil {
		a.logger.Debug("Client disconnected during response", "path", c.Request().URL.Path, "err", err)
	}
}

func (a *API) postAlerts(c echo.Context) error {
	c.Response().Header().Set("Cache-Control", "no-store")
	if err := requireJSONBody(c.Request()); err != nil {
		a.svc.Ingester.RecordRejected(c.Request(), err)
		return err
	}
	batch, err := a.svc.Ingester.Ingest(c.Request(), "v2")
	if err != nil {
		return a.alertsBodyError(c, err)
	}
	if len(batch.Invalid) == 0 {
		return c.NoContent(http.StatusOK)
	}
	// Respond with Alertmanager's error, although the valid alerts were accepted.
	if schema, ok := errors.AsType[*alert.BodyError](batch.Err()); ok {
		return &requestError{Code: int(schema.Code), Message: ingest.FormatErrors(&batch)}
	}
	return handlerErrorf(http.StatusBadRequest, "%s", ingest.FormatErrors(&batch))
}

// alertsBodyError returns the response for a request body that was rejected as a whole.
func (a *API) alertsBodyError(c echo.Context, err error) error {
	if status, text, ok := respond.BodyError(err); ok {
		return requestErrorf(status, "%s", text)
	}
	var be *alert.BodyError
	if errors.As(err, &be) {
		return &requestError{Code: int(be.Code), Message: be.Error()}
	}
	// The client disconnected.
	a.logger.Debug("Failed to read request body", "path", c.Request().URL.Path, "err", err)
	return requestErrorf(http.StatusBadRequest, "the request's body could not be read to its end")
}
