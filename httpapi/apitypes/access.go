package apitypes

import (
	"time"

	"tocsin/fsm/model"
)

// Role names. See "tocsin help access" for the permissions of each role.
const (
	RoleNone   = "none"
	RoleIngest = "ingest"
	RoleViewer = "viewer"
)

// Token describes an API token.
type Token struct {
	Name      string     `json:"name"`
	Role      string     `json:"role"`
	Team      string     `json:"team,omitempty"`
	ID        string     `json:"id"`
	Created   model.Time `json:"created,omitzero"`
	CreatedBy string     `json:"created_by,omitempty"`
	// Expires is zero if the token never expires.
	Expires model.Time `json:"expires,omitzero"`
	Expired bool       `json:"expired,omitempty"`
	// Secret is set only in the response that creates the token.
	Secret string `json:"secret,omitempty"`
}

// CreateTokenRequest is the body of POST /tokens.
type CreateTokenRequest struct {
	Name string `json:"name"`
	Role string `json:"role"`
	// Team restricts the token to a team defined in tocsin.yml.
	Team string `json:"team,omitempty"`
	// TTL is the token's lifetime in seconds. With 0, the token never expires.
	TTL int64 `json:"ttl_seconds,omitempty"`
}

// AlertSender is an address whose alerts a node rejected in the last five minutes.
type AlertSender struct {
	Address string `json:"address"`
	// Posts is the number of requests.
	Posts int `json:"posts"`
	// Last is the time of the latest request.
	Last time.Time `json:"last"`
	// Reason is the cause of the latest request's rejection, as it appears in metric labels.
	Reason string `json:"reason,omitempty"`
}

// AuditEntry is an entry of the audit log.
type AuditEntry struct {
	Seq uint64     `json:"seq"`
	At  model.Time `json:"at,omitzero"`
	// Who is the name of the actor.
	Who string `json:"who"`
	// From is the address that the request came from.
	From     string `json:"from,omitempty"`
	Node     string `json:"node,omitempty"`
	NodeName string `json:"node_name,omitempty"`
	// Action has the form noun.verb, such as silence.create.
	Action  string `json:"action"`
	Target  string `json:"target,omitempty"`
	Outcome string `json:"outcome"`
	Detail  string `json:"detail,omitempty"`
	// Index is the Raft log index of the change.
	Index uint64 `json:"index"`
}
