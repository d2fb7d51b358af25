package model

// Resend is a user's request to bring the next repeat of a ledger entry forward. It is immutable once shared.
type Resend struct {
	ID string `cbor:"1,keyasint,omitempty"`
	By string `cbor:"2,keyasint,omitempty"`
	// At is the leader's time of the request.
	At Millis `cbor:"3,keyasint,omitempty"`
	// Outcome is 0 while the request waits, and then OutcomeSent, or OutcomeEnded if the alerts resolved first.
	Outcome Outcome `cbor:"4,keyasint,omitempty"`
}

// IsWaiting reports whether there is a request, and it has no outcome yet.
func (r *Resend) IsWaiting() bool { return r != nil && r.Outcome == 0 }

// ResendRequest is the body of POST /resends. openapi.yaml describes its fields, and those of ResendResult.
type ResendRequest struct {
	Matchers  []string `json:"matchers"`
	Receiver  string   `json:"receiver,omitempty"`
	By        string   `json:"by,omitempty"`
	ID        string   `json:"id,omitempty"`
	Confirmed bool     `json:"confirmed,omitempty"`
}

// ResendResult is the outcome of a resend for one integration of one group.
type ResendResult struct {
	Group       string `json:"group"`
	Title       string `json:"title"`
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	Status      string `json:"status"`
	Detail      string `json:"detail,omitempty"`
	Hint        string `json:"hint,omitempty"`
}

// The statuses of a ResendResult. Tocsin keeps trying a resend that is waiting or has failed.
const (
	ResendSent    = "sent"
	ResendWaiting = "waiting"
	ResendFailed  = "failed"
	ResendRefused = "refused"
)

// ResendCaveat is shown with each resend, because such a service accepts a message without paging anyone.
const ResendCaveat = "A service such as PagerDuty pages only if the incident was closed. " +
	"One that goes by the listed alerts, such as GoAlert, may open another."
