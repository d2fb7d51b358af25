package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// Joining says who may join the cluster, and by what the nodes know each other, and has this
// node join one.
type Joining interface {
	JoinTokens() []model.JoinToken
	// CreateJoinToken makes a token for uses nodes; 0 = any number.
	CreateJoinToken(ctx context.Context, who model.Actor, ttl time.Duration, uses int) (model.JoinToken, error)
	RevokeJoinToken(ctx context.Context, who model.Actor, id string) (found bool, err error)
	// JoinPolicy is who may join now.
	JoinPolicy() model.JoinPolicy
	Require(ctx context.Context, who model.Actor, what model.Requirement) (changed bool, err error)
	Security(ctx context.Context) model.Security
	// RotateKeys begins to replace keys.
	RotateKeys(ctx context.Context, who model.Actor, kind model.KeyKind) error
}

// AdmitFunc allows one node at address to join the cluster, and returns a message for the operator.
type AdmitFunc func(ctx context.Context, actor model.Actor, address string) (message string, err error)

// JoinFunc makes this node join a cluster. It is idempotent.
type JoinFunc func(ctx context.Context, r model.JoinRequest) (model.JoinResult, error)

// joiningAPI serves join tokens, the join policy and the keys between nodes.
type joiningAPI struct {
	admitNode   AdmitFunc
	joinCluster JoinFunc
	joining     Joining
	logger      *slog.Logger
}

func registerJoining(g *echo.Group, o *Options) {
	a := &joiningAPI{joining: o.Joining, admitNode: o.Admit, joinCluster: o.Join, logger: o.Logger}
	g.POST("/raft/join", a.join, noStore)
	g.GET("/raft/tokens", a.getJoinTokens, noStore)
	g.POST("/raft/tokens", a.createJoinToken, noStore)
	g.DELETE("/raft/tokens/:id", a.revokeJoinToken, noStore)
	g.PUT("/raft/join-policy", a.setJoinPolicy, noStore)
	g.POST("/raft/admit", a.admit, noStore)
	g.GET("/raft/security", a.getSecurity, noStore)
	g.POST("/raft/keys/rotate", a.rotateKeys, noStore)
}

func (a *joiningAPI) getJoinTokens(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, struct {
		model.JoinPolicy
		Tokens []model.JoinToken `json:"tokens"`
	}{a.joining.JoinPolicy(), a.joining.JoinTokens()})
	return nil
}

func (a *joiningAPI) createJoinToken(c echo.Context) error {
	n := apitypes.CreateJoinTokenRequest{TTL: 3600, Uses: 1}
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &n); err != nil {
			return err
		}
	}
	if n.TTL < 1 || n.TTL > int64(MaxJoinTTL.Seconds()) {
		return badRequest("ttl_seconds must be between 1 second and 10 years", "")
	}
	if n.Uses < 0 || n.Uses > MaxJoinUses {
		return badRequest("uses must be between 1 and 1000, or 0 for unlimited", "")
	}
	ctx := c.Request().Context()
	t, err := a.joining.CreateJoinToken(ctx, access.Actor(ctx), time.Duration(n.TTL)*time.Second, n.Uses)
	if err != nil {
		return err
	}
	a.logger.Info("Created join token", "id", t.ID, "uses", t.Uses, "expires", t.Expires, "from", c.RealIP())
	respond.JSON(c.Response(), http.StatusCreated, t)
	return nil
}

func (a *joiningAPI) revokeJoinToken(c echo.Context) error {
	ctx := c.Request().Context()
	found, err := a.joining.RevokeJoinToken(ctx, access.Actor(ctx), c.Param("id"))
	if err != nil {
		return err
	}
	if !found {
		return &fault{http.StatusNotFound, faultBody{Error: "no such join token", Hint: "GET raft/tokens lists them"}}
	}
	return a.getJoinTokens(c)
}

func (a *joiningAPI) setJoinPolicy(c echo.Context) error {
	var p struct {
		Require model.Requirement `json:"require"`
	}
	if err := readBody(c, &p); err != nil {
		return err
	}
	ctx := c.Request().Context()
	changed, err := a.joining.Require(ctx, access.Actor(ctx), p.Require)
	if err != nil {
		return err
	}
	respond.JSON(c.Response(), http.StatusOK, map[string]any{"require": p.Require, "changed": changed})
	return nil
}

func (a *joiningAPI) admit(c echo.Context) error {
	var p struct {
		Address string `json:"address"`
	}
	if err := readBody(c, &p); err != nil {
		return err
	}
	ctx := c.Request().Context()
	did, err := a.admitNode(ctx, access.Actor(ctx), p.Address)
	if err != nil {
		return err
	}
	a.logger.Info("Admitted node", "node", p.Address, "from", c.RealIP())
	respond.JSON(c.Response(), http.StatusOK, map[string]string{"message": did})
	return nil
}

// maxTokenBytes limits each token in a join request.
const maxJoinText = 1024

func (a *joiningAPI) join(c echo.Context) error {
	var j model.JoinRequest
	if err := readBody(c, &j); err != nil {
		return err
	}
	if _, _, err := net.SplitHostPort(j.Address); err != nil {
		return badRequest("address is not host:port", "use the cluster address of a member; the default port is 9094")
	}
	if len(j.Token) > maxJoinText {
		return badRequest("token is not a join token", "")
	}
	if len(j.ImportToken) > maxJoinText {
		return badRequest("import_token is not an API token", "")
	}
	result, err := a.joinCluster(c.Request().Context(), j)
	if err != nil {
		return err
	}
	a.logger.Info("Handled join request", "address", j.Address, "result", result.Message, "from", c.RealIP())
	respond.JSON(c.Response(), http.StatusOK, result)
	return nil
}

func (a *joiningAPI) getSecurity(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, a.joining.Security(c.Request().Context()))
	return nil
}

func (a *joiningAPI) rotateKeys(c echo.Context) error {
	var r struct {
		Kind model.KeyKind `json:"kind"`
	}
	if err := readBody(c, &r); err != nil {
		return err
	}
	ctx := c.Request().Context()
	if err := a.joining.RotateKeys(ctx, access.Actor(ctx), r.Kind); err != nil {
		return err
	}
	a.logger.Info("Started key rotation", "kind", r.Kind, "from", c.RealIP())
	return a.getSecurity(c)
}

// Limits of a join token.
const (
	MaxJoinTTL  = 10 * 365 * 24 * time.Hour
	MaxJoinUses = 1000
)
