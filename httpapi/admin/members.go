package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

// maxIDBytes limits the length of a node's ID or name.
const maxIDBytes = 128

// probeTimeout limits how long a listing waits for the nodes to be probed.
const probeTimeout = 1500 * time.Millisecond

func (a *API) listPeers(c echo.Context) error {
	ctx, cancel := context.WithTimeout(c.Request().Context(), probeTimeout)
	defer cancel()
	a.svc.Members.ProbeAll(ctx)
	return reply(c, http.StatusOK, struct {
		Peers []model.Peer `json:"peers"`
	}{a.svc.Status().Peers})
}

func (a *API) removePeer(c echo.Context) error {
	id, err := url.PathUnescape(c.Param("id"))
	if err != nil || id == "" || len(id) > maxIDBytes {
		return badRequest("the path has no valid node", "use the node's ID or name")
	}
	force, err := boolParam(c, "force")
	if err != nil {
		return err
	}
	message, err := a.svc.Members.RemovePeer(c.Request().Context(), access.Actor(c.Request().Context()), id, force)
	if err != nil {
		return err
	}
	a.logger.Info("Removed member", "node", id, "result", message, "from", c.RealIP())
	return a.writeChangeResult(c, message)
}

// writeChangeResult responds with the result of a change and the current members.
func (a *API) writeChangeResult(c echo.Context, message string) error {
	return reply(c, http.StatusOK, apitypes.ChangeResult{Message: message, Peers: a.svc.Status().Peers})
}

func (a *API) transferLeadership(c echo.Context) error {
	var req struct {
		ID model.NodeID `json:"id"`
	}
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &req); err != nil {
			return err
		}
	}
	message, err := a.svc.Members.TransferLeadership(c.Request().Context(), access.Actor(c.Request().Context()), req.ID)
	if err != nil {
		return err
	}
	a.logger.Info("Transferred leadership", "to", req.ID, "result", message, "from", c.RealIP())
	return a.writeChangeResult(c, message)
}

func (a *API) leave(c echo.Context) error {
	force, err := boolParam(c, "force")
	if err != nil {
		return err
	}
	message, err := a.svc.Members.Leave(c.Request().Context(), access.Actor(c.Request().Context()), force)
	if err != nil {
		return err
	}
	a.logger.Info("Leaving cluster", "result", message, "from", c.RealIP())
	return a.writeChangeResult(c, message)
}
