package admin

import (
	_ "embed"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/doctor"
)

func (a *API) getStatus(c echo.Context) error {
	status := a.svc.Status()
	status.Node.AnonymousRole = a.svc.Access.AnonymousRole().String()
	return reply(c, http.StatusOK, status)
}

// openAPISpec is the OpenAPI 3.0 description of the API.
//
//go:embed openapi.yaml
var openAPISpec []byte

func (a *API) getOpenAPISpec(c echo.Context) error {
	return c.Blob(http.StatusOK, "application/yaml", openAPISpec)
}

// getDoctor responds with the diagnostic facts of all nodes. It requires the operator role because
// it makes every node open network connections.
func (a *API) getDoctor(c echo.Context) error {
	if a.svc.Doctor == nil {
		return &apiError{http.StatusNotFound, errorBody{Error: "this node reports no facts"}}
	}
	return reply(c, http.StatusOK, struct {
		Nodes []doctor.Response `json:"nodes"`
	}{a.svc.Doctor(c.Request().Context())})
}

func (a *API) getFiles(c echo.Context) error {
	if a.svc.Files == nil {
		return &apiError{http.StatusNotFound, errorBody{Error: "this node lists no files"}}
	}
	return reply(c, http.StatusOK, a.svc.Files())
}
