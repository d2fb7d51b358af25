package notify

import (
	"fmt"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify/render"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

func (z *summarizer) setTimes(s *summary, alerts []*alert.Alert, over bool, now time.Time) {
	from, to := alerts[0].StartsAt, alerts[0].EndsAt
	for _, a := range alerts {
		from, to = min(from, a.StartsAt), max(to, a.EndsAt)
	}
	start := alert.Time(from)
	if !over {
		s.when = "since " + z.dayAndTime(start, now)
		s.since = "since " + z.shortTime(start, now) + start.In(z.zone).Format(" MST")
		return
	}
	end := resolvedEnd(alert.Time(to), now)
	after := ""
	if !start.IsZero() && start.Before(end) {
		after = " after " + wording.Roughly(max(0, end.Sub(start)))
	}
	s.when = "ended " + z.dayAndTime(end, now) + after
	s.since = "ended " + z.shortTime(end, now) + end.In(z.zone).Format(" MST") + after
}

// dayAndTime formats t with its weekday, or with its date if a weekday would be ambiguous.
func (z *summarizer) dayAndTime(t, now time.Time) string {
	if now.Sub(t) >= 6*24*time.Hour {
		return t.In(z.zone).Format("2 Jan 15:04 MST")
	}
	return t.In(z.zone).Format("Mon 15:04 MST")
}

// shortTime formats t without the zone, and without the day if t is recent.
func (z *summarizer) shortTime(t, now time.Time) string {
	if now.Sub(t) >= 12*time.Hour {
		return t.In(z.zone).Format("2 Jan 15:04")
	}
	return t.In(z.zone).Format("15:04")
}

// setAck describes the newest acknowledgement of any of the alerts.
func (z *summarizer) setAck(s *summary, alerts []*alert.Alert, b Background, over bool, now time.Time) {
	if b.Acks == nil {
		return
	}
	var newest *model.Ack
	covered := 0
	for _, a := range alerts {
		switch acks := b.Acks(a); {
		case len(acks) == 0:
		case newest == nil || acks[0].At > newest.At:
			newest, covered = acks[0], 1
		case acks[0].ID == newest.ID:
			covered++
		}
	}
	if newest == nil {
		return
	}
	s.ackBy = render.Clean(newest.By, maxNameLen)
	s.ack = "Acknowledged by " + s.ackBy
	if covered < len(alerts) {
		s.ack = fmt.Sprintf("%d of %d alerts acknowledged by %s", covered, len(alerts), s.ackBy)
	}
	at, until := model.AtMillis(newest.At).Time, model.AtMillis(newest.Until).Time
	if !over && !until.After(now) {
		s.ack += " from " + z.shortTime(at, now) + " to " + z.shortTime(until, now)
	} else {
		s.ack += " at " + z.shortTime(at, now)
	}
	if comment := render.Clean(newest.Comment, maxTitleLen); comment != "" {
		s.ack += ": " + comment
	} else {
		s.ack += "."
	}
}
