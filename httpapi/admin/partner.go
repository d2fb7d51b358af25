package admin

import (
	"encoding/base64"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/answer"
)

// PartnerPath is where a partner cluster fetches this one's report, below Path.
const PartnerPath = "/partner/report"

func (a *API) getPartnerReport(c echo.Context) error {
	if a.opts.Partner == nil {
		return echo.ErrNotFound
	}
	sums, err := base64.RawURLEncoding.DecodeString(c.QueryParam("sums"))
	if err != nil {
		return badRequest("sums is not base64url", "leave it out for the first page")
	}
	report, err := a.opts.Partner(sums)
	if err != nil {
		return &fault{http.StatusServiceUnavailable, faultBody{Error: err.Error(), Hint: "ask another node"}}
	}
	answer.JSON(c.Response(), http.StatusOK, report)
	return nil
}
