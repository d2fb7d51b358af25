package admin

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/tally"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

func (a *API) getAudit(c echo.Context) error {
	q, err := parseAuditQuery(c)
	if err != nil {
		return err
	}
	entries, err := a.svc.Audit.Audit(q)
	if err != nil {
		return err
	}
	names, running := nodeNames(new(a.svc.Status()).Senders()), a.svc.Receivers.RunningConfig()
	out := struct {
		Audit []apitypes.AuditEntry `json:"audit"`
	}{make([]apitypes.AuditEntry, 0, len(entries))}
	for i := range entries {
		r := &entries[i]
		out.Audit = append(out.Audit, apitypes.AuditEntry{
			Seq: r.Seq, At: model.AtMillis(r.Stamp), Who: r.Who.Name, From: r.Who.Address, Node: string(r.Node), NodeName: names[r.Node],
			Action: r.Action, Target: r.Target, Outcome: r.Outcome, Detail: publicDetail(r, running), Index: r.Index,
		})
	}
	return reply(c, http.StatusOK, out)
}

// publicDetail returns an entry's detail, with public names for the identities that a test has stored.
func publicDetail(e *model.AuditEntry, running dispatcher.RunningConfig) string {
	tests := tally.ReceiverTestsOf(e)
	if len(tests) == 0 {
		return e.Detail
	}
	for i, t := range tests {
		tests[i].Integration = running.PublicName(t.Receiver, t.Integration)
	}
	return model.ReceiverTestNote(e.Target, tests).Detail
}

func parseAuditQuery(c echo.Context) (model.AuditQuery, error) {
	limit, err := limitParam(c)
	if err != nil {
		return model.AuditQuery{}, err
	}
	q := model.AuditQuery{Who: c.QueryParam("who"), Action: c.QueryParam("action"), Target: c.QueryParam("target"), Limit: limit}
	if text := c.QueryParam("before"); text != "" {
		q.Before, err = strconv.ParseUint(text, 10, 64)
		if err != nil || q.Before == 0 {
			return model.AuditQuery{}, badRequest("before must be the seq of an audit entry", "use the seq of the last entry on the previous page")
		}
	}
	var errs [2]error
	q.Since, errs[0] = timeParam(c, "since")
	q.Until, errs[1] = timeParam(c, "until")
	return q, cmp.Or(errs[0], errs[1])
}
