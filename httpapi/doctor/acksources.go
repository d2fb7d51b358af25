package doctor

import (
	"fmt"
	"time"
)

// AckSource is the state of a service that a node asks for acknowledgements.
type AckSource struct {
	Receiver string `json:"receiver"`
	Service  string `json:"service"`
	// Error is the result of a test request. It is empty if the request succeeded.
	Error string `json:"error,omitempty"`
	// LastError is set if the node's last request before an escalation failed, at LastErrorAt.
	LastError   string    `json:"last_error,omitempty"`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`
}

// ackFailureTTL is how long a failed request is reported after the service has recovered.
const ackFailureTTL = time.Hour

// checkAckSources reports the services that a node cannot ask for acknowledgements. That is only a
// warning, because no notification is lost.
func checkAckSources(rep *report, n *Facts) {
	for _, s := range n.AckSources {
		switch {
		case s.Error != "":
			rep.warn(CheckAckSources, n.name(), fmt.Sprintf("the node cannot ask %s for acknowledgements, so %s escalates despite them: %s", s.Service, s.Receiver, s.Error),
				"check acks_from in tocsin.yml; see `tocsin help escalation`")
		case s.LastError != "" && n.Time.Sub(s.LastErrorAt) < ackFailureTTL:
			rep.warn(CheckAckSources, n.name(), fmt.Sprintf("the node failed to ask %s before an escalation of %s at %s: %s", s.Service, s.Receiver, s.LastErrorAt.UTC().Format(time.DateTime+" UTC"), s.LastError),
				"the service responds again; `tocsin why` shows the escalation")
		}
	}
	if len(n.AckSources) > 0 {
		rep.okIfUnreported(CheckAckSources, n.name(), "the node can ask for acknowledgements")
	}
}
