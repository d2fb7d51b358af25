package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// maxAckedAlerts limits the alerts listed for one acknowledgement.
const maxAckedAlerts = 20

func (a *API) getAcks(c echo.Context) error {
	limit, err := limitParam(c)
	if err != nil {
		return err
	}
	acks := a.currentAcks()
	respond.JSON(c.Response(), http.StatusOK, struct {
		Acks []apitypes.Ack `json:"acks"`
	}{acks[:min(len(acks), limit)]})
	return nil
}

// currentAcks returns the acknowledgements whose alerts are still firing, newest first.
func (a *API) currentAcks() []apitypes.Ack {
	out := []apitypes.Ack{}
	index := make(map[string]int)
	seen := make(map[model.AlertHash]struct{})
	now := a.now()
	for _, g := range a.svc.Dispatcher.Groups(dispatcher.GroupFilter{}) {
		for _, x := range g.Alerts {
			if _, duplicate := seen[x.Alert.Hash]; duplicate {
				continue
			}
			seen[x.Alert.Hash] = struct{}{}
			for _, k := range a.svc.Acks.Of(x.Alert, now) {
				i, known := index[k.ID]
				if !known {
					i = len(out)
					index[k.ID] = i
					out = append(out, newAck(k))
				}
				addAckedAlert(&out[i], x.Alert)
			}
		}
	}
	slices.SortFunc(out, func(x, y apitypes.Ack) int { return cmp.Or(y.At.Compare(x.At.Time), cmp.Compare(x.ID, y.ID)) })
	return out
}

func newAck(k *model.Ack) apitypes.Ack {
	return apitypes.Ack{ID: k.ID, By: k.By, Comment: k.Comment, At: model.AtMillis(k.At), Until: model.AtMillis(k.Until), Alerts: []apitypes.AckedAlert{}}
}

func addAckedAlert(k *apitypes.Ack, x *alert.Alert) {
	if k.Firing++; len(k.Alerts) == maxAckedAlerts {
		return
	}
	shown := apitypes.AckedAlert{fmt.Sprintf("%016x", x.Fingerprint), make(map[string]string, x.Labels.Len())}
	for n, v := range x.Labels.All() {
		shown.Labels[n] = v
	}
	k.Alerts = append(k.Alerts, shown)
}

func (a *API) addAck(c echo.Context) error {
	var n apitypes.CreateAckRequest
	if err := readBody(c, &n); err != nil {
		return err
	}
	selected, err := ackFilter(&n)
	if err != nil {
		return err
	}
	ctx := c.Request().Context()
	alerts := unsuppressedAlerts(a.svc.Dispatcher.Groups(dispatcher.GroupFilter{}), selected)
	if len(n.Fingerprints) > 0 && shareFingerprint(alerts) {
		return badRequest("two different alerts have one of these fingerprints", "select the alert with matchers")
	}
	by := cmp.Or(n.By, access.SignedIn(access.Actor(ctx)))
	created, err := a.svc.Acks.Add(ctx, access.Caller(ctx), by, n.Comment, alerts, time.Duration(n.TTL)*time.Second)
	switch {
	case errors.Is(err, ack.ErrInvalid) && len(alerts) == 0:
		return &apiError{http.StatusNotFound, errorBody{Error: err.Error(), Hint: "silenced, inhibited and muted alerts cannot be acknowledged; `tocsin alert query -asi` lists all alerts"}}
	case errors.Is(err, ack.ErrInvalid):
		return badRequest(err.Error(), "")
	case err != nil:
		return err
	}
	out := newAck(created)
	for _, x := range alerts {
		if created.Alerts.Has(x.Hash) {
			addAckedAlert(&out, x)
		}
	}
	respond.JSON(c.Response(), http.StatusCreated, out)
	return nil
}

// shareFingerprint reports whether two of the alerts have the same fingerprint. A sender can
// construct such a collision, so that acknowledging its alert would stop the escalation of another.
func shareFingerprint(alerts []*alert.Alert) bool {
	seen := make(map[uint64]struct{}, len(alerts))
	for _, a := range alerts {
		seen[a.Fingerprint] = struct{}{}
	}
	return len(seen) < len(alerts)
}

// ackFilter returns a filter for the alerts that n selects.
func ackFilter(n *apitypes.CreateAckRequest) (func(*dispatcher.GroupView, *alert.Alert) bool, error) {
	ms, err := match.Parse(n.Matchers)
	if err != nil {
		return nil, badRequest("invalid matcher: "+err.Error(), `a matcher looks like alertname="DiskFull"`)
	}
	if len(ms) == 0 && n.Group == "" && len(n.Fingerprints) == 0 {
		return nil, badRequest("no alert is selected", "set matchers, group or fingerprints")
	}
	filter := match.NewFilter(ms)
	return func(g *dispatcher.GroupView, x *alert.Alert) bool {
		return filter.Match(x.Labels) && (n.Group == "" || n.Group == g.LedgerKey || n.Group == g.Key) &&
			(len(n.Fingerprints) == 0 || slices.Contains(n.Fingerprints, fmt.Sprintf("%016x", x.Fingerprint)))
	}, nil
}

func (a *API) endAck(c echo.Context) error {
	err := a.svc.Acks.End(c.Request().Context(), access.Caller(c.Request().Context()), c.Param("id"))
	if errors.Is(err, model.ErrNotFound) {
		return &apiError{http.StatusNotFound, errorBody{Error: "no such acknowledgement: " + c.Param("id"), Hint: "it may have ended with its alerts; GET acks lists them"}}
	}
	if err != nil {
		return err
	}
	return a.getAcks(c)
}

// unsuppressedAlerts returns the selected alerts that are not suppressed, without duplicates. Only
// these can be acknowledged.
func unsuppressedAlerts(groups []dispatcher.GroupView, selected func(*dispatcher.GroupView, *alert.Alert) bool) []*alert.Alert {
	var out []*alert.Alert
	seen := make(map[model.AlertHash]struct{})
	for i := range groups {
		for j := range groups[i].Alerts {
			a := &groups[i].Alerts[j]
			if _, duplicate := seen[a.Alert.Hash]; duplicate || a.Status.State == dispatcher.StateSuppressed || !selected(&groups[i], a.Alert) {
				continue
			}
			seen[a.Alert.Hash] = struct{}{}
			out = append(out, a.Alert)
		}
	}
	return out
}
