package admin

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

func (a *API) newToken(t *access.Token) apitypes.Token {
	return apitypes.Token{
		Name: t.Name, Role: t.Role.String(), Team: t.Team, ID: t.ID, Created: model.AtMillis(t.Created), CreatedBy: t.CreatedBy,
		Expires: model.AtMillis(t.Expires), Expired: t.Expired(a.now()),
	}
}

func (a *API) getTokens(c echo.Context) error {
	out := struct {
		Tokens []apitypes.Token `json:"tokens"`
	}{[]apitypes.Token{}}
	for _, t := range a.svc.Access.Tokens() {
		out.Tokens = append(out.Tokens, a.newToken(&t))
	}
	return reply(c, http.StatusOK, out)
}

func (a *API) createToken(c echo.Context) error {
	var req apitypes.CreateTokenRequest
	if err := readBody(c, &req); err != nil {
		return err
	}
	role, err := access.ParseRole(req.Role)
	if err != nil {
		return badRequest(err.Error(), "")
	}
	if req.TTL < 0 || req.TTL > int64(access.MaxTTL.Seconds()) {
		return badRequest("ttl_seconds must be between 0 (never expires) and 100 years", "")
	}
	if req.Team != "" && a.svc.Teams()[req.Team] == nil {
		return errNoTeam
	}
	t, secret, err := a.svc.Access.Create(c.Request().Context(), access.TokenSpec{
		Name: req.Name, Role: role, Team: req.Team, TTL: time.Duration(req.TTL) * time.Second,
	})
	switch {
	case errors.Is(err, access.ErrTokenSpec):
		return badRequest(err.Error(), "")
	case errors.Is(err, model.ErrConflict):
		return &apiError{http.StatusConflict, errorBody{
			Error: fmt.Sprintf("a token named %q already exists", req.Name), Hint: "revoke it first, or choose another name",
		}}
	case err != nil:
		return err
	}
	out := a.newToken(&t)
	out.Secret = secret
	return reply(c, http.StatusCreated, out)
}

func (a *API) revokeToken(c echo.Context) error {
	name := c.Param("name")
	found, err := a.svc.Access.Revoke(c.Request().Context(), name)
	if errors.Is(err, access.ErrConfigured) {
		return &apiError{http.StatusConflict, errorBody{Error: err.Error()}}
	}
	if err != nil {
		return err
	}
	if !found {
		return &apiError{http.StatusNotFound, errorBody{Error: "no such token", Hint: "GET tokens lists them"}}
	}
	return a.getTokens(c)
}
