package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"tocsin/httpapi/apitypes"
)

// Notes returns up to [apitypes.MaxLimit] notes, newest first.
func (c *Client) Notes(ctx context.Context) ([]apitypes.Note, error) {
	var out apitypes.NoteList
	query := url.Values{"limit": {strconv.Itoa(apitypes.MaxLimit)}}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "notes"}, query: query}, &out)
	return out.Notes, err
}

// AddNote adds a note to the groups that req selects.
func (c *Client) AddNote(ctx context.Context, req apitypes.CreateNoteRequest) (apitypes.Note, error) {
	return call[apitypes.Note](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "notes"}, body: req})
}

// RemoveNote removes the note with the given ID.
func (c *Client) RemoveNote(ctx context.Context, id string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "notes", url.PathEscape(id)}}, nil)
}
