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
	"tocsin/httpapi/answer"
)

func (a *API) getPeers(c echo.Context) error {
	answer.JSON(c.Response(), http.StatusOK, struct {
		Peers []model.Peer `json:"peers"`
	}{a.opts.Status().Peers})
	return nil
}

// NewPeer is the body of POST /raft/peers.
type NewPeer struct {
	ID      model.NodeID `json:"id"`
	Address string       `json:"address"`
	Voter   *bool        `json:"voter"`
}

// maxID bounds what is taken for a node's ID or name.
const maxID = 128

func (a *API) addPeer(c echo.Context) error {
	var p NewPeer
	if err := readBody(c, &p); err != nil {
		return err
	}
	if p.ID == "" || len(p.ID) > maxID {
		return badRequest("id is missing, or is none", "a node says its ID at its start and in its status")
	}
	if _, _, err := net.SplitHostPort(p.Address); err != nil {
		return badRequest("address is not host:port", "it is the node's Raft address")
	}
	voter := p.Voter == nil || *p.Voter
	if err := a.opts.Members.AddPeer(c.Request().Context(), p.ID, p.Address, voter); err != nil {
		return err
	}
	a.opts.Logger.Info("A node was added to the cluster", "id", p.ID, "address", p.Address, "from", c.RealIP())
	return a.getPeers(c)
}

// lookWithin bounds asking all nodes before they are listed.
const lookWithin = 1500 * time.Millisecond

func (a *API) listPeers(c echo.Context) error {
	ctx, cancel := context.WithTimeout(c.Request().Context(), lookWithin)
	defer cancel()
	a.opts.Members.LookAround(ctx)
	return a.getPeers(c)
}

// changePeer is a handler that changes a member.
func (a *API) changePeer(verb string) echo.HandlerFunc {
	return func(c echo.Context) error {
		id, err := url.PathUnescape(c.Param("id"))
		if err != nil || id == "" || len(id) > maxID {
			return badRequest("the path names no node", "give its ID or its name")
		}
		change := PeerChange{Verb: verb}
		if change.Force, err = flag(c, "force"); err != nil {
			return err
		}
		if verb == "address" {
			if change.Address, err = newAddress(c); err != nil {
				return err
			}
		}
		did, err := a.opts.Members.ChangePeer(c.Request().Context(), id, change)
		if err != nil {
			return err
		}
		a.opts.Logger.Info("A member was changed", "verb", verb, "node", id, "did", did, "from", c.RealIP())
		return a.answerDid(c, did)
	}
}

func newAddress(c echo.Context) (string, error) {
	var body struct {
		Address string `json:"address"`
	}
	if err := readBody(c, &body); err != nil {
		return "", err
	}
	host, port, err := net.SplitHostPort(body.Address)
	if n, perr := strconv.Atoi(port); err != nil || perr != nil || host == "" || n < 1 || n > 65535 || len(body.Address) > maxAddress {
		return "", badRequest(fmt.Sprintf("address %q is not host:port", body.Address), "it is where the node's port between nodes is, 9094 by default")
	}
	return body.Address, nil
}

// maxAddress bounds an address.
const maxAddress = 300

// answerDid says what was done, and how the members are now.
func (a *API) answerDid(c echo.Context, did string) error {
	answer.JSON(c.Response(), http.StatusOK, struct {
		Did   string       `json:"did"`
		Peers []model.Peer `json:"peers"`
	}{did, a.opts.Status().Peers})
	return nil
}

func (a *API) transferLeadership(c echo.Context) error {
	var to struct {
		ID model.NodeID `json:"id"`
	}
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &to); err != nil {
			return err
		}
	}
	did, err := a.opts.Members.TransferLeadership(c.Request().Context(), to.ID)
	if err != nil {
		return err
	}
	a.opts.Logger.Info("Leadership was handed over", "to", to.ID, "did", did, "from", c.RealIP())
	return a.answerDid(c, did)
}

func (a *API) leave(c echo.Context) error {
	force, err := flag(c, "force")
	if err != nil {
		return err
	}
	did, err := a.opts.Members.Leave(c.Request().Context(), force)
	if err != nil {
		return err
	}
	a.opts.Logger.Info("This node leaves its cluster", "did", did, "from", c.RealIP())
	return a.answerDid(c, did)
}

func (a *API) getAutopilot(c echo.Context) error {
	answer.JSON(c.Response(), http.StatusOK, a.opts.Members.Autopilot())
	return nil
}

func (a *API) setAutopilot(c echo.Context) error {
	var s model.Autopilot
	if err := readBody(c, &s); err != nil {
		return err
	}
	if err := a.opts.Members.SetAutopilot(c.Request().Context(), s); err != nil {
		return err
	}
	a.opts.Logger.Info("The autopilot was set", "cleanup", s.Cleanup, "dead_after_seconds", s.DeadAfterSeconds, "min_quorum", s.MinQuorum, "from", c.RealIP())
	return a.getAutopilot(c)
}

func (a *API) getJoinTokens(c echo.Context) error {
	answer.JSON(c.Response(), http.StatusOK, struct {
		model.JoinPolicy
		Tokens []model.JoinToken `json:"tokens"`
	}{a.opts.Joining.JoinPolicy(), a.opts.Joining.JoinTokens()})
	return nil
}

// NewJoinToken is the body of POST /raft/tokens.
type NewJoinToken struct {
	// TTL is in seconds; 0 = an hour. Uses: 0 = once, below 0 = any number.
	TTL  int64 `json:"ttl_seconds"`
	Uses int   `json:"uses"`
}

func (a *API) createJoinToken(c echo.Context) error {
	n := NewJoinToken{TTL: 3600, Uses: 1}
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &n); err != nil {
			return err
		}
	}
	if n.TTL < 1 || n.TTL > int64(MaxJoinTTL.Seconds()) {
		return badRequest("ttl_seconds must be from 1 to ten years", "")
	}
	if n.Uses < 0 || n.Uses > MaxJoinUses {
		return badRequest("uses must be from 1 to 1000, or 0 for any number", "")
	}
	ctx := c.Request().Context()
	t, err := a.opts.Joining.CreateJoinToken(ctx, access.Actor(ctx), time.Duration(n.TTL)*time.Second, n.Uses)
	if err != nil {
		return err
	}
	a.opts.Logger.Info("A join token was made", "id", t.ID, "uses", t.Uses, "expires", t.Expires, "from", c.RealIP())
	answer.JSON(c.Response(), http.StatusCreated, t)
	return nil
}

func (a *API) revokeJoinToken(c echo.Context) error {
	ctx := c.Request().Context()
	found, err := a.opts.Joining.RevokeJoinToken(ctx, access.Actor(ctx), c.Param("id"))
	if err != nil {
		return err
	}
	if !found {
		return &fault{http.StatusNotFound, faultBody{Error: "there is no such join token", Hint: "GET raft/tokens lists them"}}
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
	changed, err := a.opts.Joining.Require(ctx, access.Actor(ctx), p.Require)
	if err != nil {
		return err
	}
	answer.JSON(c.Response(), http.StatusOK, map[string]any{"require": p.Require, "changed": changed})
	return nil
}

func (a *API) admit(c echo.Context) error {
	var p struct {
		Address string `json:"address"`
	}
	if err := readBody(c, &p); err != nil {
		return err
	}
	ctx := c.Request().Context()
	did, err := a.opts.Joining.Admit(ctx, access.Actor(ctx), p.Address)
	if err != nil {
		return err
	}
	a.opts.Logger.Info("A node was admitted", "node", p.Address, "from", c.RealIP())
	answer.JSON(c.Response(), http.StatusOK, map[string]string{"did": did})
	return nil
}

// maxJoinText bounds the text of a join token in a request.
const maxJoinText = 1024

func (a *API) join(c echo.Context) error {
	var j struct {
		Address string `json:"address"`
		Token   string `json:"token"`
	}
	if err := readBody(c, &j); err != nil {
		return err
	}
	if _, _, err := net.SplitHostPort(j.Address); err != nil {
		return badRequest("address is not host:port", "it is the port between nodes of a member, 9094 unless it was changed")
	}
	if len(j.Token) > maxJoinText {
		return badRequest("token is no join token", "")
	}
	did, err := a.opts.Joining.JoinAt(c.Request().Context(), j.Address, j.Token)
	if err != nil {
		return err
	}
	a.opts.Logger.Info("This node was asked to join", "address", j.Address, "did", did, "from", c.RealIP())
	answer.JSON(c.Response(), http.StatusOK, map[string]string{"did": did})
	return nil
}

func (a *API) getSecurity(c echo.Context) error {
	answer.JSON(c.Response(), http.StatusOK, a.opts.Joining.Security(c.Request().Context()))
	return nil
}

func (a *API) rotateKeys(c echo.Context) error {
	var r struct {
		Kind model.KeyKind `json:"kind"`
	}
	if err := readBody(c, &r); err != nil {
		return err
	}
	ctx := c.Request().Context()
	if err := a.opts.Joining.RotateKeys(ctx, access.Actor(ctx), r.Kind); err != nil {
		return err
	}
	a.opts.Logger.Info("Keys are being replaced", "kind", r.Kind, "from", c.RealIP())
	return a.getSecurity(c)
}

// The bounds of join tokens.
const (
	MaxJoinTTL  = 10 * 365 * 24 * time.Hour
	MaxJoinUses = 1000
)

// Joining says who may join the cluster, and by what the nodes know each other, and has this
// node join one. *cluster.Node is one.
type Joining interface {
	JoinTokens() []model.JoinToken
	// CreateJoinToken makes a token for uses nodes; 0 = any number.
	CreateJoinToken(ctx context.Context, who model.Actor, ttl time.Duration, uses int) (model.JoinToken, error)
	RevokeJoinToken(ctx context.Context, who model.Actor, id string) (found bool, err error)
	// JoinPolicy is who may join now.
	JoinPolicy() model.JoinPolicy
	Require(ctx context.Context, who model.Actor, what model.Requirement) (changed bool, err error)
	// Admit lets one node join at an address, and says what it did.
	Admit(ctx context.Context, who model.Actor, address string) (did string, err error)
	// JoinAt says what it did. token is the text of a join token; may be empty.
	JoinAt(ctx context.Context, address, token string) (did string, err error)
	Security(ctx context.Context) model.Security
	// RotateKeys begins to replace keys.
	RotateKeys(ctx context.Context, who model.Actor, kind model.KeyKind) error
}
