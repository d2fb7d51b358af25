package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

func (a *API) writePeers(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, struct {
		Peers []model.Peer `json:"peers"`
	}{a.svc.Status().Peers})
	return nil
}

// maxIDBytes limits the length of a node's ID or name.
const maxIDBytes = 128

func (a *API) addPeer(c echo.Context) error {
	var p apitypes.AddPeerRequest
	if err := readBody(c, &p); err != nil {
		return err
	}
	if p.ID == "" || len(p.ID) > maxIDBytes {
		return badRequest("id is missing or longer than 128 bytes", "a node logs its ID at startup and shows it in `tocsin status`")
	}
	if _, _, err := net.SplitHostPort(p.Address); err != nil {
		return badRequest("address is not host:port", "use the node's Raft address")
	}
	if err := a.svc.Members.AddPeer(c.Request().Context(), access.Actor(c.Request().Context()), p.ID, p.Address); err != nil {
		return err
	}
	a.logger.Info("Added node to cluster", "id", p.ID, "address", p.Address, "from", c.RealIP())
	return a.writePeers(c)
}

// probeTimeout limits how long a listing waits for the nodes to be probed.
const probeTimeout = 1500 * time.Millisecond

func (a *API) listPeers(c echo.Context) error {
	ctx, cancel := context.WithTimeout(c.Request().Context(), probeTimeout)
	defer cancel()
	a.svc.Members.ProbeAll(ctx)
	return a.writePeers(c)
}

// changePeer returns a handler that changes one member. The verb is "remove", "promote", "demote"
// or "address".
func (a *API) changePeer(verb string) echo.HandlerFunc {
	return func(c echo.Context) error {
		id, err := url.PathUnescape(c.Param("id"))
		if err != nil || id == "" || len(id) > maxIDBytes {
			return badRequest("the path has no valid node", "use the node's ID or name")
		}
		change := model.PeerChange{Verb: verb}
		if change.Force, err = boolParam(c, "force"); err != nil {
			return err
		}
		if verb == "address" {
			if change.Address, err = readAddress(c); err != nil {
				return err
			}
		}
		message, err := a.svc.Members.ChangePeer(c.Request().Context(), access.Actor(c.Request().Context()), id, change)
		if err != nil {
			return err
		}
		a.logger.Info("Changed member", "verb", verb, "node", id, "result", message, "from", c.RealIP())
		return a.writeChangeResult(c, message)
	}
}

func readAddress(c echo.Context) (string, error) {
	var body struct {
		Address string `json:"address"`
	}
	if err := readBody(c, &body); err != nil {
		return "", err
	}
	host, port, err := net.SplitHostPort(body.Address)
	if n, perr := strconv.Atoi(port); err != nil || perr != nil || host == "" || n < 1 || n > 65535 || len(body.Address) > maxAddressBytes {
		return "", badRequest(fmt.Sprintf("address %q is not host:port", body.Address), "use the node's cluster address; the default port is 9094")
	}
	return body.Address, nil
}

// maxAddressBytes limits the length of a node's address.
const maxAddressBytes = 300

// writeChangeResult responds with the result of a change and the current members.
func (a *API) writeChangeResult(c echo.Context, message string) error {
	respond.JSON(c.Response(), http.StatusOK, apitypes.ChangeResult{Message: message, Peers: a.svc.Status().Peers})
	return nil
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

func (a *API) getAutopilot(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, a.svc.Members.Autopilot())
	return nil
}

func (a *API) setAutopilot(c echo.Context) error {
	var s model.Autopilot
	if err := readBody(c, &s); err != nil {
		return err
	}
	if err := a.svc.Members.SetAutopilot(c.Request().Context(), access.Actor(c.Request().Context()), s); err != nil {
		return err
	}
	a.logger.Info("Changed autopilot settings", "cleanup", s.Cleanup, "dead_after_seconds", s.DeadAfterSeconds, "min_quorum", s.MinQuorum, "from", c.RealIP())
	return a.getAutopilot(c)
}
