package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"tocsin/httpapi/admin"
)

// Notes lists the newest notes, at most admin.MaxLimit.
func (c *Client) Notes(ctx context.Context) ([]admin.Note, error) {
	var out admin.Notes
	query := url.Values{"limit": {strconv.Itoa(admin.MaxLimit)}}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "notes"}, query: query}, &out)
	return out.Notes, err
}

// AddNote writes a note.
func (c *Client) AddNote(ctx context.Context, n admin.NewNote) (admin.Note, error) {
	var out admin.Note
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "notes"}, body: n}, &out)
	return out, err
}

// RemoveNote removes a note.
func (c *Client) RemoveNote(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "notes", url.PathEscape(id)}}, nil)
}
