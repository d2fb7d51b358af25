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

func (c *Client) changePeer(ctx context.Context, r request, force bool) (out apitypes.ChangeResult, err error) {
	if force {
		r.query = url.Values{"force": {"true"}}
	}
	err = c.do(ctx, r, &out)
	return out, err
}

// TransferLeadership makes another node lead; with an empty id Raft chooses.
func (c *Client) TransferLeadership(ctx context.Context, id string) (out apitypes.ChangeResult, err error) {
	body := map[string]string{"id": id}
	err = c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "raft", "transfer-leadership"}, body: body}, &out)
	return out, err
}

// Leave takes the node that is asked out of its cluster, and stops it.
func (c *Client) Leave(ctx context.Context, force bool) (out apitypes.ChangeResult, err error) {
	r := request{method: http.MethodPost, path: []string{rootAdmin, "raft", "leave"}, one: true}
	if force {
		r.query = url.Values{"force": {"true"}}
	}
	err = c.do(ctx, r, &out)
	return out, err
}

var autopilotPath = []string{rootAdmin, "raft", "autopilot"}

// Autopilot is how the cluster looks after its members.
func (c *Client) Autopilot(ctx context.Context) (out model.Autopilot, err error) {
	err = c.do(ctx, request{method: http.MethodGet, path: autopilotPath}, &out)
	return out, err
}

// CurrentAutopilot is Autopilot after the node has caught up with the leader.
func (c *Client) CurrentAutopilot(ctx context.Context) (out model.Autopilot, err error) {
	err = c.do(ctx, request{method: http.MethodGet, path: autopilotPath, consistent: true}, &out)
	return out, err
}

// SetAutopilot changes that.
func (c *Client) SetAutopilot(ctx context.Context, a model.Autopilot) (out model.Autopilot, err error) {
	err = c.do(ctx, request{method: http.MethodPut, path: autopilotPath, body: a}, &out)
	return out, err
}

// JoinTokens are a cluster's join tokens.
type JoinTokens struct {
	model.JoinPolicy
	Tokens []model.JoinToken `json:"tokens"`
}

func raftPath(more ...string) []string { return append([]string{rootAdmin, "raft"}, more...) }

// JoinTokens are the cluster's.
func (c *Client) JoinTokens(ctx context.Context) (JoinTokens, error) {
	var out JoinTokens
	return out, c.do(ctx, request{method: http.MethodGet, path: raftPath("tokens")}, &out)
}

// CreateJoinToken makes one.
func (c *Client) CreateJoinToken(ctx context.Context, n apitypes.CreateJoinTokenRequest) (model.JoinToken, error) {
	var out model.JoinToken
	return out, c.do(ctx, request{method: http.MethodPost, path: raftPath("tokens"), body: n}, &out)
}

// RevokeJoinToken drops one.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) (JoinTokens, error) {
	var out JoinTokens
	return out, c.do(ctx, request{method: http.MethodDelete, path: raftPath("tokens", url.PathEscape(id))}, &out)
}

// Require says what nodes need to join, and reports whether that was a change.
func (c *Client) Require(ctx context.Context, what model.Requirement) (changed bool, err error) {
	var out struct {
		Changed bool `json:"changed"`
	}
	err = c.do(ctx, request{method: http.MethodPut, path: raftPath("join-policy"), body: map[string]any{"require": what}}, &out)
	return out.Changed, err
}

// Admit lets one node join at an address, and says what it did.
func (c *Client) Admit(ctx context.Context, address string) (did string, err error) {
	var out struct {
		Message string `json:"message"`
	}
	err = c.do(ctx, request{method: http.MethodPost, path: raftPath("admit"), body: map[string]string{"address": address}}, &out)
	return out.Message, err
}

// Join asks the node to join a cluster. Repeat the call while the result is pending.
func (c *Client) Join(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	var out model.JoinResult
	return out, c.do(ctx, request{method: http.MethodPost, path: raftPath("join"), body: r, one: true}, &out)
}

// Security is how the nodes know each other.
func (c *Client) Security(ctx context.Context) (model.Security, error) {
	var out model.Security
	return out, c.do(ctx, request{method: http.MethodGet, path: raftPath("security")}, &out)
}

// RotateKeys begins to replace keys: gossip, ca or certs.
func (c *Client) RotateKeys(ctx context.Context, kind model.KeyKind) (model.Security, error) {
	var out model.Security
	return out, c.do(ctx, request{method: http.MethodPost, path: raftPath("keys", "rotate"), body: map[string]any{"kind": kind}}, &out)
}

// Status is how the node and its cluster are.
func (c *Client) Status(ctx context.Context) (model.Status, error) {
	var out model.Status
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "status"}}, &out)
	return out, err
}

type peers struct {
	Peers []model.Peer `json:"peers"`
}

// Peers are the nodes of the cluster.
func (c *Client) Peers(ctx context.Context) ([]model.Peer, error) {
	var out peers
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "raft", "peers"}}, &out)
	return out.Peers, err
}

// AddPeer makes a node a member.
func (c *Client) AddPeer(ctx context.Context, p apitypes.AddPeerRequest) ([]model.Peer, error) {
	var out peers
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "raft", "peers"}, body: p}, &out)
	return out.Peers, err
}

// Doctor is the facts of all nodes of the cluster, as this one gathers them.
func (c *Client) Doctor(ctx context.Context) ([]doctor.Response, error) {
	var out struct {
		Nodes []doctor.Response `json:"nodes"`
	}
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "doctor"}}, &out)
	return out.Nodes, err
}

// Snapshot streams a backup of the node's state to w; stale: also one that may
// be behind. What is written is whole only if it can be read back.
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
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // the status says enough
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
	var out admin.Restored
	err := c.do(ctx, r, &out)
	return out, err
}

var schedulePath = []string{rootAdmin, "snapshot", "schedule"}

// Schedule is how nodes back up by themselves, and how the node did.
func (c *Client) Schedule(ctx context.Context) (out admin.Scheduled, err error) {
	err = c.do(ctx, request{method: http.MethodGet, path: schedulePath}, &out)
	return out, err
}

// SetSchedule changes it for all nodes.
func (c *Client) SetSchedule(ctx context.Context, s admin.Schedule) (out admin.Scheduled, err error) {
	err = c.do(ctx, request{method: http.MethodPut, path: schedulePath, body: s}, &out)
	return out, err
}

type tokens struct {
	Tokens []apitypes.Token `json:"tokens"`
}

// Tokens lists the API tokens.
func (c *Client) Tokens(ctx context.Context) ([]apitypes.Token, error) {
	var out tokens
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "tokens"}}, &out)
	return out.Tokens, err
}

// CreateToken makes a token.
func (c *Client) CreateToken(ctx context.Context, n apitypes.CreateTokenRequest) (apitypes.Token, error) {
	var out apitypes.Token
	err := c.do(ctx, request{method: http.MethodPost, path: []string{rootAdmin, "tokens"}, body: n}, &out)
	return out, err
}

// RevokeToken ends a token.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return c.do(ctx, request{method: http.MethodDelete, path: []string{rootAdmin, "tokens", url.PathEscape(name)}}, nil)
}

// Access asks what those without a token may do.
func (c *Client) Access(ctx context.Context) (apitypes.AccessPolicy, error) {
	var out apitypes.AccessPolicy
	err := c.do(ctx, request{method: http.MethodGet, path: []string{rootAdmin, "access"}}, &out)
	return out, err
}

// SetAccess says what those without a token may do.
func (c *Client) SetAccess(ctx context.Context, change apitypes.SetAccessRequest) (apitypes.AccessPolicy, error) {
	var out apitypes.AccessPolicy
	err := c.do(ctx, request{method: http.MethodPut, path: []string{rootAdmin, "access"}, body: change}, &out)
	return out, err
}

// AuditQuery chooses rows; empty fields choose all.
type AuditQuery struct {
	Who, Action, Target string
	Since, Until        time.Time
	Before              uint64
	Limit               int
}

// Audit are rows of the audit, newest first.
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
