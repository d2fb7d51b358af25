package notify

import (
	"cmp"
	"encoding/base64"
	"slices"

	"tocsin/fsm/model"
)

// shortlist chooses among the alerts of a message that is too large for one request. The receiver needs the end of each
// alert that it was shown, or its ticket would stay open. The other alerts only fill up the first request, so a storm
// still causes a single one.
type shortlist struct {
	alerts []MessageAlert
	// known is Message.Known. shown holds the alerts that earlier requests have listed as firing.
	known, shown model.AlertSet
	needed       model.AlertSet
	// sent holds the alerts that this message's requests have listed so far.
	sent model.AlertSet
}

func newShortlist(m *Message, sendResolved bool) *shortlist {
	s := &shortlist{alerts: m.alertsToSend(sendResolved), known: m.Known, shown: listedIn(m.Data)}
	if s.shown == nil { // the last message was not cut
		s.shown = m.Known
	}
	sortAlerts(s.alerts)
	s.needed = hashesOf(filter(s.alerts, func(t MessageAlert) bool { return t.Resolved && s.shown.Has(t.Alert.Hash) }))
	return s
}

// ranked returns the alerts in the order in which they get a place: the most urgent firing one, those that the
// receiver needs, new ones, and the rest. Within each class, the most urgent come first.
func (s *shortlist) ranked() []MessageAlert {
	ranked := sortedByUrgency(s.alerts)
	lead := ranked[0]
	class := func(t MessageAlert) int {
		switch h := t.Alert.Hash; {
		case t == lead && !t.Resolved:
			return 0
		case s.needed.Has(h):
			return 1
		case !t.Resolved && !t.Outdated && !s.known.Has(h):
			return 2
		default:
			return 3
		}
	}
	slices.SortStableFunc(ranked, func(a, b MessageAlert) int { return cmp.Compare(class(a), class(b)) })
	return ranked
}

// markSent records that the request for m was delivered with the result r.
func (s *shortlist) markSent(m *Message, r Result) {
	sent := m.listed
	if r.fitted != nil {
		sent = r.fitted
	}
	s.sent = s.sent.Union(hashesOf(sent))
}

// missing returns the needed alerts that have not been sent.
func (s *shortlist) missing() []MessageAlert {
	missing := s.needed.Minus(s.sent)
	return filter(s.alerts, func(t MessageAlert) bool { return missing.Has(t.Alert.Hash) })
}

// deferrable returns the missing alerts that the next message should have. There are none if no needed alert
// got through, because the next message would fare no better, and its first request would repeat forever.
func (s *shortlist) deferrable() model.AlertSet {
	if !s.needed.Intersects(s.sent) {
		return nil
	}
	return s.needed.Minus(s.sent)
}

// listedAfter returns the alerts that the receiver has as firing after this message.
func (s *shortlist) listedAfter(deferred model.AlertSet) model.AlertSet {
	firing := hashesOf(filter(s.alerts, func(t MessageAlert) bool { return !t.Resolved }))
	return firing.Intersect(s.shown.Union(s.sent)).Union(deferred)
}

func filter(alerts []MessageAlert, keep func(MessageAlert) bool) []MessageAlert {
	return slices.DeleteFunc(slices.Clone(alerts), func(t MessageAlert) bool { return !keep(t) })
}

const (
	// listedDatum is the data key for the alerts that requests have listed as firing. With max_alerts, it has
	// the list of the last message. The ledger cannot tell, because it records whole messages.
	listedDatum = openPrefix + "listed"
	// maxListed limits that set to half of model.MaxDataBytes.
	maxListed = 750
)

func listedIn(data model.Data) (alerts model.AlertSet) {
	if raw, _ := base64.RawStdEncoding.DecodeString(datum(data, listedDatum)); len(raw) > 0 {
		_ = alerts.UnmarshalBinary(raw) // a malformed set counts as empty
	}
	return alerts
}

// Unlisted returns those of the notified alerts that a limit has kept out of all requests, given the integration's data.
func Unlisted(data model.Data, notified model.AlertSet) model.AlertSet {
	if listed := listedIn(data); len(listed) > 0 {
		return notified.Minus(listed)
	}
	return nil
}

// withListed returns data with the result of listedIn.
func withListed(data model.Data, alerts model.AlertSet) model.Data {
	if len(alerts) == 0 && datum(data, listedDatum) == "" {
		return data
	}
	raw, _ := alerts[:min(len(alerts), maxListed)].MarshalBinary()
	return withDatum(data, listedDatum, base64.RawStdEncoding.EncodeToString(raw))
}
