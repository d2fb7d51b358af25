package why

import (
	"fmt"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// forwarding is the next post of alerts to another cluster.
func forwarding(o *dispatcher.Outlook) Step {
	s := Step{At: model.At(o.Next), Kind: Next, Text: "Forwarded to " + o.Key.Receiver}
	if o.Notified {
		s.Text += " again"
		s.Note = fmt.Sprintf("It fires there for %s after each post, even if it is silenced or acknowledged here.", Span(o.Valid))
	}
	return s
}
