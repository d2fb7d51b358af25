package admin

import (
	"net"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

func (a *API) getJoinTokens(c echo.Context) error {
	return reply(c, http.StatusOK, struct {
		model.JoinPolicy
		Tokens []model.JoinToken `json:"tokens"`
	}{a.svc.Joining.JoinPolicy(), a.svc.Joining.JoinTokens()})
}

func (a *API) createJoinToken(c echo.Context) error {
	req := apitypes.CreateJoinTokenRequest{TTL: 3600, Uses: 1}
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &req); err != nil {
			return err
		}
	}
	if req.TTL < 1 || req.TTL > int64(maxJoinTTL.Seconds()) {
		return badRequest("ttl_seconds must be between 1 second and 10 years", "")
	}
	if req.Uses < 0 || req.Uses > maxJoinUses {
		return badRequest("uses must be between 1 and 1000, or 0 for unlimited", "")
	}
	ctx := c.Request().Context()
	t, err := a.svc.Joining.CreateJoinToken(ctx, access.Actor(ctx), time.Duration(req.TTL)*time.Second, req.Uses)
	if err != nil {
		return err
	}
	a.logger.Info("Created join token", "id", t.ID, "uses", t.Uses, "expires", t.Expires, "from", c.RealIP())
	return reply(c, http.StatusCreated, t)
}

func (a *API) revokeJoinToken(c echo.Context) error {
	ctx := c.Request().Context()
	found, err := a.svc.Joining.RevokeJoinToken(ctx, access.Actor(ctx), c.Param("id"))
	if err != nil {
		return err
	}
	if !found {
		return &apiError{http.StatusNotFound, errorBody{Error: "no such join token", Hint: "GET raft/tokens lists them"}}
	}
	return a.getJoinTokens(c)
}

func (a *API) setJoinPolicy(c echo.Context) error {
	var p struct {
		Require model.Requirement `json:"require"`
	}
	if err := readBody(c, &p); err != nil {
		return err
	}
	ctx := c.Request().Context()
	changed, err := a.svc.Joining.Require(ctx, access.Actor(ctx), p.Require)
	if err != nil {
		return err
	}
	return reply(c, http.StatusOK, map[string]any{"require": p.Require, "changed": changed})
}

// maxTokenBytes limits each token in a join request.
const maxTokenBytes = 1024

func (a *API) join(c echo.Context) error {
	var j model.JoinRequest
	if err := readBody(c, &j); err != nil {
		return err
	}
	if _, _, err := net.SplitHostPort(j.Address); err != nil {
		return badRequest("address is not host:port", "use the cluster address of a member; the default port is 9094")
	}
	if len(j.Token) > maxTokenBytes {
		return badRequest("token is not a join token", "")
	}
	if len(j.ImportToken) > maxTokenBytes {
		return badRequest("import_token is not an API token", "")
	}
	result, err := a.svc.Join(c.Request().Context(), j)
	if err != nil {
		return err
	}
	a.logger.Info("Handled join request", "address", j.Address, "result", result.Message, "from", c.RealIP())
	return reply(c, http.StatusOK, result)
}

func (a *API) getSecurity(c echo.Context) error {
	return reply(c, http.StatusOK, a.svc.Joining.Security(c.Request().Context()))
}

func (a *API) rotateKeys(c echo.Context) error {
	ctx := c.Request().Context()
	if err := a.svc.Joining.RotateKey(ctx, access.Actor(ctx)); err != nil {
		return err
	}
	a.logger.Info("Started key rotation", "from", c.RealIP())
	return a.getSecurity(c)
}

// Limits of a join token.
const (
	maxJoinTTL  = 10 * 365 * 24 * time.Hour
	maxJoinUses = 1000
)
