package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Snapshot streams a backup to w. If stale is set, the node uses its local state and needs no
// quorum. The stream can end early without an error, so verify the backup by reading it.
func (c *Client) Snapshot(ctx context.Context, w io.Writer, stale bool) error {
	r := request{method: http.MethodGet, path: []string{rootAdmin, "snapshot"}, query: url.Values{"stale": optional(stale)}}
	resp, err := c.failover.send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // on a read error, the status code suffices
		return responseError(resp, body)
	}
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("copy from %s: %w", c.Address(), err)
	}
	return nil
}

// Restore restores a backup to the running cluster.
func (c *Client) Restore(ctx context.Context, backup io.Reader, o model.RestoreOptions) (apitypes.Restored, error) {
	query := url.Values{
		"force": optional(o.Force), "dry_run": optional(o.DryRun), "api_tokens": optional(o.Tokens),
		"change_access": optional(o.ChangeAccess), "author": optional(o.Author),
	}
	r := request{method: http.MethodPost, path: []string{rootAdmin, "snapshot", "restore"}, query: query, stream: io.NopCloser(backup)}
	return call[apitypes.Restored](ctx, c, r)
}

var schedulePath = []string{rootAdmin, "snapshot", "schedule"}

// Schedule returns the backup schedule and the responding node's last scheduled backup.
func (c *Client) Schedule(ctx context.Context) (apitypes.ScheduleStatus, error) {
	return call[apitypes.ScheduleStatus](ctx, c, request{method: http.MethodGet, path: schedulePath})
}

// SetSchedule replaces the backup schedule of all nodes.
func (c *Client) SetSchedule(ctx context.Context, s model.BackupSchedule) (apitypes.ScheduleStatus, error) {
	return call[apitypes.ScheduleStatus](ctx, c, request{method: http.MethodPut, path: schedulePath, body: s})
}
