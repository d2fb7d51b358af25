package client

import (
	"context"
	"net/http"
	"net/url"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// RemovePeer removes the node with the given ID or name from the cluster. It fails if the remaining
// nodes would have no quorum; force skips this check.
func (c *Client) RemovePeer(ctx context.Context, node string, force bool) (apitypes.ChangeResult, error) {
	return c.changePeer(ctx, request{method: http.MethodDelete, path: raftPath("peers", url.PathEscape(node))}, force)
}

// PromotePeer makes the node with the given ID or name a voter as soon as it has caught up.
func (c *Client) PromotePeer(ctx context.Context, node string) (apitypes.ChangeResult, error) {
	return c.changePeer(ctx, request{method: http.MethodPost, path: raftPath("peers", url.PathEscape(node), "promote")}, false)
}

// DemotePeer makes the node with the given ID or name a non-voter. It fails if the remaining voters
// would have no quorum; force skips this check.
func (c *Client) DemotePeer(ctx context.Context, node string, force bool) (apitypes.ChangeResult, error) {
	return c.changePeer(ctx, request{method: http.MethodPost, path: raftPath("peers", url.PathEscape(node), "demote")}, force)
}

// SetPeerAddress sets the Raft address of the node with the given ID or name. It fails if the node
// advertises a different address; force skips this check.
func (c *Client) SetPeerAddress(ctx context.Context, node, address string, force bool) (apitypes.ChangeResult, error) {
	body := map[string]string{"address": address}
	return c.changePeer(ctx, request{method: http.MethodPut, path: raftPath("peers", url.PathEscape(node), "address"), body: body}, force)
}

func (c *Client) changePeer(ctx context.Context, r request, force bool) (apitypes.ChangeResult, error) {
	if force {
		r.query = url.Values{"force": {"true"}}
	}
	return call[apitypes.ChangeResult](ctx, c, r)
}

// TransferLeadership transfers leadership to the node with the given ID or name. If id is empty,
// Raft chooses the node.
func (c *Client) TransferLeadership(ctx context.Context, id string) (apitypes.ChangeResult, error) {
	body := map[string]string{"id": id}
	return call[apitypes.ChangeResult](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "raft", "transfer-leadership"}, body: body})
}

// Leave removes the node from its cluster and stops it. It fails if the remaining nodes would have
// no quorum; force skips this check. The client must have a single address.
func (c *Client) Leave(ctx context.Context, force bool) (apitypes.ChangeResult, error) {
	r := request{method: http.MethodPost, path: []string{rootAdmin, "raft", "leave"}, singleNode: true}
	if force {
		r.query = url.Values{"force": {"true"}}
	}
	return call[apitypes.ChangeResult](ctx, c, r)
}

var autopilotPath = []string{rootAdmin, "raft", "autopilot"}

// Autopilot returns the settings for removing dead nodes, from the node's local state.
func (c *Client) Autopilot(ctx context.Context) (model.Autopilot, error) {
	return call[model.Autopilot](ctx, c, request{method: http.MethodGet, path: autopilotPath})
}

// CurrentAutopilot is like [Client.Autopilot], but the node first catches up with the leader.
func (c *Client) CurrentAutopilot(ctx context.Context) (model.Autopilot, error) {
	return call[model.Autopilot](ctx, c, request{method: http.MethodGet, path: autopilotPath, consistent: true})
}

// SetAutopilot replaces the autopilot settings.
func (c *Client) SetAutopilot(ctx context.Context, a model.Autopilot) (model.Autopilot, error) {
	return call[model.Autopilot](ctx, c, request{method: http.MethodPut, path: autopilotPath, body: a})
}

func raftPath(elems ...string) []string { return append([]string{rootAdmin, "raft"}, elems...) }

type peerList struct {
	Peers []model.Peer `json:"peers"`
}

// Peers returns the nodes of the cluster, as the responding node sees them.
func (c *Client) Peers(ctx context.Context) ([]model.Peer, error) {
	var out peerList
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "raft", "peers"}}, &out)
	return out.Peers, err
}

// AddPeer adds a node to the cluster and returns all nodes.
func (c *Client) AddPeer(ctx context.Context, p apitypes.AddPeerRequest) ([]model.Peer, error) {
	var out peerList
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "raft", "peers"}, body: p}, &out)
	return out.Peers, err
}
