package client

import (
	"context"
	"net/http"

	"tocsin/fsm/model"
)

// Handovers returns what an Alertmanager that replaces the node must know of its notifications.
func (c *Client) Handovers(ctx context.Context) ([]model.Handover, error) {
	list, err := call[struct{ Handovers []model.Handover }](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "handovers"}})
	return list.Handovers, err
}
