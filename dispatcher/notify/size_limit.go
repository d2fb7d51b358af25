package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// A request to a webhook or to incident.io is cut if the receiver can't take its size. This file sends further requests
// with the ends that had no room. See shortlist.

// maxRequests limits the requests for one message. The rest waits for the next message.
const maxRequests = 10

// sendRest follows a first request for m that was cut, and delivered with the result r. It returns the result of the
// whole message.
func (i *Integration) sendRest(ctx context.Context, m *Message, r Result) Result {
	s := newShortlist(m, i.SendResolved())
	s.markSent(m, r)
	if i.summarizer == nil { // a summary is about all alerts, so a further request would only repeat it
		r = i.sendMissing(ctx, m, s, r)
	}
	r.Data = withListed(r.Data, s.listedAfter(r.Deferred))
	cause := "the receiver's size limit"
	if m.truncated != nil {
		cause = "max_alerts and " + cause
	}
	r.Note = withOmitted(r.Note, len(s.sent), len(s.alerts)+len(m.truncated), cause)
	return r
}

// sendMissing sends the needed alerts that the first request had no room for. It returns r, the result of
// that request, with what has happened since.
func (i *Integration) sendMissing(ctx context.Context, m *Message, s *shortlist, r Result) Result {
	for n := 1; ; n++ {
		missing := s.missing()
		if len(missing) == 0 {
			return r
		}
		if n == maxRequests {
			r.Deferred = s.deferrable()
			return r
		}
		part := m.listing(missing)
		part.DeliveryID = partID(m.DeliveryID, hashesOf(part.listed))
		next := i.sendWithFallback(ctx, part)
		r.Took += next.Took
		if next.Err != nil {
			// A failure of the whole message would repeat the first request, and may block the group's next page.
			r.Warning = strings.TrimPrefix(fmt.Sprintf("%s; sent, but a request with %d more alerts failed: %v",
				r.Warning, len(missing), next.Err), "; ")
			r.Deferred = s.deferrable()
			return r
		}
		s.markSent(part, next)
	}
}

// listing returns a copy of m whose request lists only the given alerts.
func (m *Message) listing(alerts []MessageAlert) *Message {
	part := *m
	part.listed = alerts
	return &part
}

// withAlerts returns a copy of m that has only the given alerts.
func (m *Message) withAlerts(alerts []MessageAlert) *Message {
	part := *m
	part.Alerts = alerts
	return &part
}

func hashesOf(alerts []MessageAlert) model.AlertSet {
	hashes := make(model.AlertSet, len(alerts))
	for n, t := range alerts {
		hashes[n] = t.Alert.Hash
	}
	slices.Sort(hashes)
	return hashes
}
