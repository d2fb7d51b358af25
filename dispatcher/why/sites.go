package why

import (
	"fmt"
	"strings"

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

// sentByPartner are the last messages, where the partner cluster has sent them. They are not in
// this cluster's history.
func sentByPartner(out []dispatcher.Outlook) (steps []Step) {
	for i, name := range IntegrationNames(out) {
		if o := &out[i]; o.Notified && o.Partner.SentLast {
			steps = append(steps, Step{At: model.At(o.Last), Kind: Sent, Text: name + " notified by partner " + o.Partner.Name})
		}
	}
	return steps
}

// leftToPartner returns the step of the next message, with the partner's part in it.
func leftToPartner(s Step, p *dispatcher.PartnerOutlook) Step {
	if p.SendsNext {
		s.Text += " by partner " + p.Name
		s.Note = strings.TrimSpace(fmt.Sprintf("%s If %s does not send it, this cluster does, after %s and at most one group_interval.", s.Note, p.Name, Span(p.After)))
	}
	return s
}
