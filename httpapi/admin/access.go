package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/respond"
)

// accessAPI serves API tokens, the access policy and the audit.
type accessAPI struct {
	status func() model.Status
	audit  Audit
	keys   *access.Store
	posts  *access.PosterLog
	now    func() time.Time
	teams  func() config.Teams
}

func registerAccess(g *echo.Group, o *Options) {
	a := &accessAPI{status: o.Status, audit: o.Audit, keys: o.Keys, posts: o.Posts, now: o.Now, teams: o.Teams}
	g.GET("/audit", a.getAudit, noStore)
	g.GET("/access", a.getAccess, noStore)
	g.PUT("/access", a.setAccess, noStore)
	g.GET("/tokens", a.getTokens, noStore)
	g.POST("/tokens", a.createToken, noStore)
	g.DELETE("/tokens/:name", a.revokeToken, noStore)
}

// Token is a token. Secret is only in the answer that makes it.
type Token struct {
	Name      string      `json:"name"`
	Role      access.Role `json:"role"`
	Team      string      `json:"team,omitempty"`
	ID        string      `json:"id"`
	Created   model.Time  `json:"created,omitzero"`
	CreatedBy string      `json:"created_by,omitempty"`
	Expires   model.Time  `json:"expires,omitzero"`
	Expired   bool        `json:"expired,omitempty"`
	Secret    string      `json:"secret,omitempty"`
}

func (a *accessAPI) tokenOf(t *access.Token) Token {
	return Token{
		Name: t.Name, Role: t.Role, Team: t.Team, ID: t.ID, Created: model.AtMillis(t.Created), CreatedBy: t.CreatedBy,
		Expires: model.AtMillis(t.Expires), Expired: t.Expired(a.now()),
	}
}

func (a *accessAPI) getTokens(c echo.Context) error {
	out := struct {
		Tokens []Token `json:"tokens"`
	}{[]Token{}}
	for _, t := range a.keys.Tokens() {
		out.Tokens = append(out.Tokens, a.tokenOf(&t))
	}
	respond.JSON(c.Response(), http.StatusOK, out)
	return nil
}

// NewToken is the body of POST /tokens.
type NewToken struct {
	Name string `json:"name"`
	Role string `json:"role"`
	// Team binds it to a team of tocsin.yml.
	Team string `json:"team,omitempty"`
	// TTL is in seconds; 0 = for ever.
	TTL int64 `json:"ttl_seconds,omitempty"`
}

func (a *accessAPI) createToken(c echo.Context) error {
	var n NewToken
	if err := readBody(c, &n); err != nil {
		return err
	}
	role, err := access.ParseRole(n.Role)
	if err != nil {
		return badRequest(err.Error(), "")
	}
	if n.TTL < 0 || n.TTL > int64(access.MaxTTL.Seconds()) {
		return badRequest("ttl_seconds must be from 0, which is for ever, to 100 years", "")
	}
	if n.Team != "" && a.teams()[n.Team] == nil {
		return errNoTeam
	}
	t, secret, err := a.keys.Create(c.Request().Context(), access.TokenSpec{
		Name: n.Name, Role: role, Team: n.Team, TTL: time.Duration(n.TTL) * time.Second,
	})
	switch {
	case errors.Is(err, access.ErrTokenSpec):
		return badRequest(err.Error(), "")
	case errors.Is(err, model.ErrConflict):
		return &fault{http.StatusConflict, faultBody{
			Error: fmt.Sprintf("there is a token %q already", n.Name), Hint: "revoke it first, or take another name",
		}}
	case err != nil:
		return err
	}
	out := a.tokenOf(&t)
	out.Secret = secret
	respond.JSON(c.Response(), http.StatusCreated, out)
	return nil
}

func (a *accessAPI) revokeToken(c echo.Context) error {
	name := c.Param("name")
	found, err := a.keys.Revoke(c.Request().Context(), name)
	if err != nil {
		return err
	}
	if !found {
		return &fault{http.StatusNotFound, faultBody{Error: "there is no such token", Hint: "GET tokens lists them"}}
	}
	return a.getTokens(c)
}

// Access is what those without a token may do.
type Access struct {
	Anonymous access.Role `json:"anonymous"`
	// Loopback: callers on loopback may do everything.
	Loopback bool `json:"loopback"`
	// Tokens is how many there are.
	Tokens int `json:"tokens"`
	// CutOff posted alerts to this node without a token within the last minutes,
	// and may no more; Refused were refused within them.
	CutOff  []access.Poster `json:"cut_off,omitempty"`
	Refused []access.Poster `json:"posts_refused,omitempty"`
}

func (a *accessAPI) getAccess(c echo.Context) error {
	p := a.keys.Policy()
	respond.JSON(c.Response(), http.StatusOK, Access{
		p.Anonymous, !p.LoopbackOff, len(a.keys.Tokens()), a.posts.BlockedBy(p), a.posts.Refused(),
	})
	return nil
}

// AccessChange is the body of PUT /access; nil stays as it is.
type AccessChange struct {
	Anonymous *string `json:"anonymous,omitempty"`
	Loopback  *bool   `json:"loopback,omitempty"`
}

// setAccess changes what is given, and leaves the rest as it is.
func (a *accessAPI) setAccess(c echo.Context) error {
	var set AccessChange
	if err := readBody(c, &set); err != nil {
		return err
	}
	if set.Anonymous == nil && set.Loopback == nil {
		return badRequest("nothing is to change", "give anonymous or loopback")
	}
	var role access.Role
	if set.Anonymous != nil {
		var err error
		if role, err = access.ParseRole(*set.Anonymous); err != nil {
			return badRequest(err.Error(), "")
		}
	}
	err := a.keys.ChangePolicy(c.Request().Context(), func(p *access.Policy) {
		if set.Anonymous != nil {
			p.Anonymous = role
		}
		if set.Loopback != nil {
			p.LoopbackOff = !*set.Loopback
		}
	})
	switch {
	case errors.Is(err, access.ErrAnonymous):
		return badRequest(err.Error(), "")
	case errors.Is(err, access.ErrLockedOut):
		return &fault{http.StatusConflict, faultBody{Error: err.Error()}}
	case err != nil:
		return err
	}
	return a.getAccess(c)
}

// Audit is what people changed, as this node's state has it.
type Audit interface {
	// Audit is at most q.Limit rows, newest first.
	Audit(q model.AuditQuery) ([]model.AuditRow, error)
}

// AuditRow is a change that somebody made.
type AuditRow struct {
	Seq      uint64     `json:"seq"`
	At       model.Time `json:"at,omitzero"`
	Who      string     `json:"who"`
	From     string     `json:"from,omitempty"`
	Node     string     `json:"node,omitempty"`
	NodeName string     `json:"node_name,omitempty"`
	Action   string     `json:"action"`
	Target   string     `json:"target,omitempty"`
	Outcome  string     `json:"outcome"`
	Detail   string     `json:"detail,omitempty"`
	Index    uint64     `json:"index"`
}

func (a *accessAPI) getAudit(c echo.Context) error {
	q, err := auditQueryOf(c)
	if err != nil {
		return err
	}
	rows, err := a.audit.Audit(q)
	if err != nil {
		return err
	}
	names := nodeNames(a.status().Peers)
	out := struct {
		Audit []AuditRow `json:"audit"`
	}{make([]AuditRow, 0, len(rows))}
	for i := range rows {
		r := &rows[i]
		out.Audit = append(out.Audit, AuditRow{
			Seq: r.Seq, At: model.AtMillis(r.Stamp), Who: r.Who.Name, From: r.Who.Address, Node: string(r.Node), NodeName: names[r.Node],
			Action: r.Action, Target: r.Target, Outcome: r.Outcome, Detail: r.Detail, Index: r.Index,
		})
	}
	respond.JSON(c.Response(), http.StatusOK, out)
	return nil
}

func auditQueryOf(c echo.Context) (model.AuditQuery, error) {
	limit, err := limitOf(c)
	if err != nil {
		return model.AuditQuery{}, err
	}
	q := model.AuditQuery{Who: c.QueryParam("who"), Action: c.QueryParam("action"), Target: c.QueryParam("target"), Limit: limit}
	if text := c.QueryParam("before"); text != "" {
		if q.Before, err = strconv.ParseUint(text, 10, 64); err != nil || q.Before == 0 {
			return model.AuditQuery{}, badRequest("before must be the number of a row", "it is the seq of the last row of the page before")
		}
	}
	var errs [2]error
	q.Since, errs[0] = timeParam(c, "since")
	q.Until, errs[1] = timeParam(c, "until")
	return q, cmp.Or(errs[0], errs[1])
}

func timeParam(c echo.Context, name string) (model.Millis, error) {
	text := c.QueryParam(name)
	if text == "" {
		return 0, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0, badRequest(name+" must be a time as RFC 3339 has it", "such as 2026-01-02T15:04:05Z")
	}
	return model.MillisOf(t), nil
}
