package admin

import (
	"encoding/base64"
	"net/http"

	"github.com/labstack/echo/v4"
)

// PartnerPath is the path, below Path, from which a partner cluster fetches this cluster's report.
const PartnerPath = "/partner/report"

func (a *API) getPartnerReport(c echo.Context) error {
	if a.svc.Partner == nil {
		return echo.ErrNotFound
	}
	sums, err := base64.RawURLEncoding.DecodeString(c.QueryParam("sums"))
	if err != nil {
		return badRequest("sums is not base64url", "omit it for the first page")
	}
	report, err := a.svc.Partner(sums)
	if err != nil {
		return &apiError{http.StatusServiceUnavailable, errorBody{Error: err.Error(), Hint: "try another node"}}
	}
	return reply(c, http.StatusOK, report)
}
