package admin

import (
	"context"
	_ "embed"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/respond"
)

// nodeAPI serves the node's status, its facts for the doctor, and the API's description.
type nodeAPI struct {
	status func() model.Status
	doctor func(context.Context) any
}

func registerNode(g *echo.Group, o *Options) {
	a := &nodeAPI{status: o.Status, doctor: o.Doctor}
	g.GET("/status", a.getStatus, noStore)
	g.GET("/doctor", a.getDoctor, noStore)
	g.GET("/openapi.yaml", a.getDescription)
}

func (a *nodeAPI) getStatus(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, a.status())
	return nil
}

// openAPISpec is the OpenAPI 3.0 description of the API.
//
//go:embed openapi.yaml
var description []byte

func (a *nodeAPI) getDescription(c echo.Context) error {
	return c.Blob(http.StatusOK, "application/yaml", description)
}

// getDoctor returns the diagnostic facts of all nodes. It makes every node open connections, which
// is why it requires the operator role.
func (a *nodeAPI) getDoctor(c echo.Context) error {
	if a.doctor == nil {
		return &fault{http.StatusNotFound, faultBody{Error: "this node reports no facts"}}
	}
	respond.JSON(c.Response(), http.StatusOK, struct {
		Nodes any `json:"nodes"`
	}{a.doctor(c.Request().Context())})
	return nil
}
