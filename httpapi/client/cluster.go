package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/doctor"
)

// RemovePeer removes the node with the given ID or name from the cluster. Unless force is set, it
// fails if the remaining nodes would have no quorum.
func (c *Client) RemovePeer(ctx context.Context, node string, force bool) (apitypes.ChangeResult, error) {
	return c.changePeer(ctx, request{method: http.MethodDelete, path: raftPath("peers", url.PathEscape(node))}, force)
}

// PromotePeer makes the node with the given ID or name a voter as soon as it has caught up.
func (c *Client) PromotePeer(ctx context.Context, node string) (apitypes.ChangeResult, error) {
	return c.changePeer(ctx, request{method: http.MethodPost, path: raftPath("peers", url.PathEscape(node), "promote")}, false)
}

// DemotePeer makes the node with the given ID or name a non-voter. Unless force is set, it fails if
// the remaining voters would have no quorum.
func (c *Client) DemotePeer(ctx context.Context, node string, force bool) (apitypes.ChangeResult, error) {
	return c.changePeer(ctx, request{method: http.MethodPost, path: raftPath("peers", url.PathEscape(node), "demote")}, force)
}

// SetPeerAddress sets the Raft address of the node with the given ID or name. Unless force is set,
// it fails if the node advertises a different address.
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

// Leave removes the node from its cluster and stops it. Unless force is set, it fails if the
// remaining nodes would have no quorum. The client must have a single address.
func (c *Client) Leave(ctx context.Context, force bool) (apitypes.ChangeResult, error) {
	r := request{method: http.MethodPost, path: []string{rootAdmin, "raft", "leave"}, one: true}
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

// JoinTokens holds a cluster's join policy and join tokens.
type JoinTokens struct {
	model.JoinPolicy
	Tokens []model.JoinToken `json:"tokens"`
}

func raftPath(more ...string) []string { return append([]string{rootAdmin, "raft"}, more...) }

// JoinTokens returns the join policy and the join tokens, without their secrets.
func (c *Client) JoinTokens(ctx context.Context) (JoinTokens, error) {
	return call[JoinTokens](ctx, c, request{method: http.MethodGet, path: raftPath("tokens")})
}

// CreateJoinToken creates a join token. Only this response contains its secret.
func (c *Client) CreateJoinToken(ctx context.Context, n apitypes.CreateJoinTokenRequest) (model.JoinToken, error) {
	return call[model.JoinToken](ctx, c, request{method: http.MethodPost, path: raftPath("tokens"), body: n})
}

// RevokeJoinToken revokes a join token and returns the remaining ones.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) (JoinTokens, error) {
	return call[JoinTokens](ctx, c, request{method: http.MethodDelete, path: raftPath("tokens", url.PathEscape(id))})
}

// Require sets what a node needs in order to join, and reports whether the setting changed.
func (c *Client) Require(ctx context.Context, what model.Requirement) (changed bool, err error) {
	var out struct {
		Changed bool `json:"changed"`
	}
	err = c.do(ctx, request{method: http.MethodPut, path: raftPath("join-policy"), body: map[string]any{"require": what}}, &out)
	return out.Changed, err
}

// Admit allows one node to join from address within the next hour. Given a member's ID or name
// instead, it marks that member as trusted. It returns a description of the outcome.
func (c *Client) Admit(ctx context.Context, address string) (did string, err error) {
	var out struct {
		Message string `json:"message"`
	}
	err = c.do(ctx, request{method: http.MethodPost, path: raftPath("admit"), body: map[string]string{"address": address}}, &out)
	return out.Message, err
}

// Join makes the node join a cluster. Repeat the call while the result is pending. The client must
// have a single address.
func (c *Client) Join(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	return call[model.JoinResult](ctx, c, request{method: http.MethodPost, path: raftPath("join"), body: r, one: true})
}

// Security returns the state of the cluster's certificates and keys.
func (c *Client) Security(ctx context.Context) (model.Security, error) {
	return call[model.Security](ctx, c, request{method: http.MethodGet, path: raftPath("security")})
}

// RotateKeys starts a key rotation. Poll [Client.Security] to see when it has finished.
func (c *Client) RotateKeys(ctx context.Context, kind model.KeyKind) (model.Security, error) {
	return call[model.Security](ctx, c, request{method: http.MethodPost, path: raftPath("keys", "rotate"), body: map[string]any{"kind": kind}})
}

// Status returns the status of the node and its cluster.
func (c *Client) Status(ctx context.Context) (model.Status, error) {
	return call[model.Status](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "status"}})
}

type peers struct {
	Peers []model.Peer `json:"peers"`
}

// Peers returns the nodes of the cluster, as the responding node sees them.
func (c *Client) Peers(ctx context.Context) ([]model.Peer, error) {
	var out peers
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "raft", "peers"}}, &out)
	return out.Peers, err
}

// AddPeer adds a node to the cluster and returns all nodes.
func (c *Client) AddPeer(ctx context.Context, p apitypes.AddPeerRequest) ([]model.Peer, error) {
	var out peers
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "raft", "peers"}, body: p}, &out)
	return out.Peers, err
}

// Doctor returns diagnostic facts from every node of the cluster.
func (c *Client) Doctor(ctx context.Context) ([]doctor.Response, error) {
	var out struct {
		Nodes []doctor.Response `json:"nodes"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "doctor"}}, &out)
	return out.Nodes, err
}

// Snapshot streams a backup to w. If stale is set, the node uses its local state and needs no
// quorum. The stream can end early without an error, so verify the backup by reading it.
func (c *Client) Snapshot(ctx context.Context, w io.Writer, stale bool) error {
	r := request{method: http.MethodGet, path: []string{rootAdmin, "snapshot"}}
	if stale {
		r.query = url.Values{"stale": {"true"}}
	}
	resp, err := c.failover.send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // on a read error, the status code suffices
		return refusal(resp, body)
	}
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("copy from %s: %w", c.Address(), err)
	}
	return nil
}

// Restore restores a backup to the running cluster.
func (c *Client) Restore(ctx context.Context, backup io.Reader, o admin.RestoreOptions) (admin.Restored, error) {
	query := url.Values{}
	for name, on := range map[string]bool{"force": o.Force, "dry_run": o.DryRun, "api_tokens": o.Tokens} {
		if on {
			query.Set(name, "true")
		}
	}
	r := request{method: http.MethodPost, path: []string{rootAdmin, "snapshot", "restore"}, query: query, stream: io.NopCloser(backup)}
	return call[admin.Restored](ctx, c, r)
}

var schedulePath = []string{rootAdmin, "snapshot", "schedule"}

// Schedule returns the backup schedule and the responding node's last scheduled backup.
func (c *Client) Schedule(ctx context.Context) (admin.Scheduled, error) {
	return call[admin.Scheduled](ctx, c, request{method: http.MethodGet, path: schedulePath})
}

// SetSchedule replaces the backup schedule of all nodes.
func (c *Client) SetSchedule(ctx context.Context, s admin.Schedule) (admin.Scheduled, error) {
	return call[admin.Scheduled](ctx, c, request{method: http.MethodPut, path: schedulePath, body: s})
}

type tokens struct {
	Tokens []apitypes.Token `json:"tokens"`
}

// Tokens returns the API tokens, without their secrets.
func (c *Client) Tokens(ctx context.Context) ([]apitypes.Token, error) {
	var out tokens
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "tokens"}}, &out)
	return out.Tokens, err
}

// CreateToken creates an API token. Only this response contains its secret.
func (c *Client) CreateToken(ctx context.Context, n apitypes.CreateTokenRequest) (apitypes.Token, error) {
	return call[apitypes.Token](ctx, c, request{method: http.MethodPost, path: []string{rootAdmin, "tokens"}, body: n})
}

// RevokeToken revokes the named API token.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "tokens", url.PathEscape(name)}}, nil)
}

// Access returns the access policy.
func (c *Client) Access(ctx context.Context) (apitypes.AccessPolicy, error) {
	return call[apitypes.AccessPolicy](ctx, c, request{method: http.MethodGet, path: []string{rootAdmin, "access"}})
}

// SetAccess changes the access policy and returns the result.
func (c *Client) SetAccess(ctx context.Context, change apitypes.SetAccessRequest) (apitypes.AccessPolicy, error) {
	return call[apitypes.AccessPolicy](ctx, c, request{method: http.MethodPut, path: []string{rootAdmin, "access"}, body: change})
}

// AuditQuery filters the audit log. Empty fields match everything. Before continues a listing below
// that sequence number. Limit is required, and ranges from 1 to [apitypes.MaxLimit].
type AuditQuery struct {
	Who, Action, Target string
	Since, Until        time.Time
	Before              uint64
	Limit               int
}

// Audit returns the audit log entries that match q, newest first.
func (c *Client) Audit(ctx context.Context, q AuditQuery) ([]apitypes.AuditEntry, error) {
	query := url.Values{"limit": {strconv.Itoa(q.Limit)}}
	for name, value := range map[string]string{"who": q.Who, "action": q.Action, "target": q.Target} {
		if value != "" {
			query.Set(name, value)
		}
	}
	for name, t := range map[string]time.Time{"since": q.Since, "until": q.Until} {
		if !t.IsZero() {
			query.Set(name, t.UTC().Format(time.RFC3339))
		}
	}
	if q.Before != 0 {
		query.Set("before", strconv.FormatUint(q.Before, 10))
	}
	var out struct {
		Audit []apitypes.AuditEntry `json:"audit"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "audit"}, query: query}, &out)
	return out.Audit, err
}
