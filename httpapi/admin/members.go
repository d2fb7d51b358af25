package admin

import (
	"context"
	"fmt"
	"log/slog"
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

// Members changes who is in the cluster. Errors are as with Versions.Apply;
// model.ErrNotFound is for a node that is not there.
type Members interface {
	AddPeer(ctx context.Context, actor model.Actor, id model.NodeID, raftAddress string, voter bool) error
	// ChangePeer changes a member, which is named by its ID or name, and says
	// what was done.
	ChangePeer(ctx context.Context, actor model.Actor, idOrName string, change model.PeerChange) (did string, err error)
	// TransferLeadership makes another voter lead and says what was done; to =
	// "" leaves the choice to Raft.
	TransferLeadership(ctx context.Context, actor model.Actor, to model.NodeID) (did string, err error)
	// Leave takes this node out of the cluster, stops it, and says what was done.
	Leave(ctx context.Context, actor model.Actor, force bool) (did string, err error)
	// ProbeAll asks all nodes how they are, so that the next answer about them is current.
	ProbeAll(ctx context.Context)
	Autopilot() model.Autopilot
	SetAutopilot(context.Context, model.Actor, model.Autopilot) error
}

// membersAPI serves the members of the cluster.
type membersAPI struct {
	status  func() model.Status
	members Members
	logger  *slog.Logger
}

func registerMembers(g *echo.Group, o *Options) {
	a := &membersAPI{status: o.Status, members: o.Members, logger: o.Logger}
	g.GET("/raft/peers", a.listPeers, noStore)
	g.POST("/raft/peers", a.addPeer, noStore)
	g.DELETE("/raft/peers/:id", a.changePeer("remove"), noStore)
	g.POST("/raft/peers/:id/promote", a.changePeer("promote"), noStore)
	g.POST("/raft/peers/:id/demote", a.changePeer("demote"), noStore)
	g.PUT("/raft/peers/:id/address", a.changePeer("address"), noStore)
	g.POST("/raft/transfer-leadership", a.transferLeadership, noStore)
	g.POST("/raft/leave", a.leave, noStore)
	g.GET("/raft/autopilot", a.getAutopilot, noStore)
	g.PUT("/raft/autopilot", a.setAutopilot, noStore)
}

func (a *membersAPI) getPeers(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, struct {
		Peers []model.Peer `json:"peers"`
	}{a.status().Peers})
	return nil
}

// addPeerRequest is the body of POST /raft/peers.
type NewPeer struct {
	ID      model.NodeID `json:"id"`
	Address string       `json:"address"`
	Voter   *bool        `json:"voter"`
}

// maxIDBytes limits the length of a node's ID or name.
const maxID = 128

func (a *membersAPI) addPeer(c echo.Context) error {
	var p NewPeer
	if err := readBody(c, &p); err != nil {
		return err
	}
	if p.ID == "" || len(p.ID) > maxID {
		return badRequest("id is missing or longer than 128 bytes", "a node logs its ID at startup and shows it in `tocsin status`")
	}
	if _, _, err := net.SplitHostPort(p.Address); err != nil {
		return badRequest("address is not host:port", "use the node's Raft address")
	}
	voter := p.Voter == nil || *p.Voter
	if err := a.members.AddPeer(c.Request().Context(), access.Actor(c.Request().Context()), p.ID, p.Address, voter); err != nil {
		return err
	}
	a.logger.Info("Added node to cluster", "id", p.ID, "address", p.Address, "from", c.RealIP())
	return a.getPeers(c)
}

// probeTimeout limits how long a listing waits for the nodes to be probed.
const lookWithin = 1500 * time.Millisecond

func (a *membersAPI) listPeers(c echo.Context) error {
	ctx, cancel := context.WithTimeout(c.Request().Context(), lookWithin)
	defer cancel()
	a.members.ProbeAll(ctx)
	return a.getPeers(c)
}

// changePeer returns the handler that applies verb to a member.
func (a *membersAPI) changePeer(verb string) echo.HandlerFunc {
	return func(c echo.Context) error {
		id, err := url.PathUnescape(c.Param("id"))
		if err != nil || id == "" || len(id) > maxID {
			return badRequest("the path has no valid node", "use the node's ID or name")
		}
		change := model.PeerChange{Verb: verb}
		if change.Force, err = flag(c, "force"); err != nil {
			return err
		}
		if verb == "address" {
			if change.Address, err = newAddress(c); err != nil {
				return err
			}
		}
		did, err := a.members.ChangePeer(c.Request().Context(), access.Actor(c.Request().Context()), id, change)
		if err != nil {
			return err
		}
		a.logger.Info("Changed member", "verb", verb, "node", id, "result", did, "from", c.RealIP())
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
		return "", badRequest(fmt.Sprintf("address %q is not host:port", body.Address), "use the node's cluster address; the default port is 9094")
	}
	return body.Address, nil
}

// maxAddressBytes limits the length of a node's address.
const maxAddress = 300

// writeChangeResult responds with the result of a change and the current members.
func (a *membersAPI) answerDid(c echo.Context, did string) error {
	respond.JSON(c.Response(), http.StatusOK, apitypes.ChangeResult{Message: did, Peers: a.status().Peers})
	return nil
}

func (a *membersAPI) transferLeadership(c echo.Context) error {
	var to struct {
		ID model.NodeID `json:"id"`
	}
	if c.Request().ContentLength != 0 {
		if err := readBody(c, &to); err != nil {
			return err
		}
	}
	did, err := a.members.TransferLeadership(c.Request().Context(), access.Actor(c.Request().Context()), to.ID)
	if err != nil {
		return err
	}
	a.logger.Info("Transferred leadership", "to", to.ID, "result", did, "from", c.RealIP())
	return a.answerDid(c, did)
}

func (a *membersAPI) leave(c echo.Context) error {
	force, err := flag(c, "force")
	if err != nil {
		return err
	}
	did, err := a.members.Leave(c.Request().Context(), access.Actor(c.Request().Context()), force)
	if err != nil {
		return err
	}
	a.logger.Info("Leaving cluster", "result", did, "from", c.RealIP())
	return a.answerDid(c, did)
}

func (a *membersAPI) getAutopilot(c echo.Context) error {
	respond.JSON(c.Response(), http.StatusOK, a.members.Autopilot())
	return nil
}

func (a *membersAPI) setAutopilot(c echo.Context) error {
	var s model.Autopilot
	if err := readBody(c, &s); err != nil {
		return err
	}
	if err := a.members.SetAutopilot(c.Request().Context(), access.Actor(c.Request().Context()), s); err != nil {
		return err
	}
	a.logger.Info("Changed autopilot settings", "cleanup", s.Cleanup, "dead_after_seconds", s.DeadAfterSeconds, "min_quorum", s.MinQuorum, "from", c.RealIP())
	return a.getAutopilot(c)
}
