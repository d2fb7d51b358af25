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

// description describes the API in OpenAPI 3.0.
//
//go:embed openapi.yaml
var description []byte

func (a *nodeAPI) getDescription(c echo.Context) error {
	return c.Blob(http.StatusOK, "application/yaml", description)
}

// getDoctor returns what all nodes know of themselves and of what they reach. Each
// opens connections for it, so it is not for everybody.
func (a *nodeAPI) getDoctor(c echo.Context) error {
	if a.doctor == nil {
		return &fault{http.StatusNotFound, faultBody{Error: "this node reports no facts"}}
	}
	respond.JSON(c.Response(), http.StatusOK, struct {
		Nodes any `json:"nodes"`
	}{a.doctor(c.Request().Context())})
	return nil
}
