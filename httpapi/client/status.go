package client

import (
	"context"
	"net/http"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/doctor"
)

// Status returns the status of the node and its cluster.
func (c *Client) Status(ctx context.Context) (model.Status, error) {
	return call[model.Status](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "status"}})
}

// Doctor returns diagnostic facts from every node of the cluster.
func (c *Client) Doctor(ctx context.Context) ([]doctor.Response, error) {
	var out struct {
		Nodes []doctor.Response `json:"nodes"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "doctor"}}, &out)
	return out.Nodes, err
}

// Files returns the files that the node needs besides a backup.
func (c *Client) Files(ctx context.Context) (apitypes.NodeFiles, error) {
	return call[apitypes.NodeFiles](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "files"}})
}
