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
	r := request{method: http.MethodDelete, path: raftPath("peers", url.PathEscape(node)), query: url.Values{"force": optional(force)}}
	return call[apitypes.ChangeResult](ctx, c, r)
}

// TransferLeadership transfers leadership to the node with the given ID or name. If id is empty,
// Raft chooses the node.
func (c *Client) TransferLeadership(ctx context.Context, id string) (apitypes.ChangeResult, error) {
	body := map[string]string{"id": id}
	return call[apitypes.ChangeResult](ctx, c, request{
		method: http.MethodPost,
		path:   []string{rootAdmin, "raft", "transfer-leadership"},
		body:   body,
	})
}

// Leave removes the node from its cluster and stops it. It fails if the remaining nodes would have
// no quorum; force skips this check. The client must have a single address.
func (c *Client) Leave(ctx context.Context, force bool) (apitypes.ChangeResult, error) {
	r := request{method: http.MethodPost, path: raftPath("leave"), query: url.Values{"force": optional(force)}, singleNode: true}
	return call[apitypes.ChangeResult](ctx, c, r)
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
