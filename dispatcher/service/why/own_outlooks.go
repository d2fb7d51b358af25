package why

import (
	"slices"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// OwnOutlooks reduces the outlooks of a whole group to what concerns the alerts of g, which may be only some
// of its alerts. story is that of g. It modifies and returns outlooks.
func (g *Group) OwnOutlooks(outlooks []dispatcher.Outlook, story *timeline.Story) []dispatcher.Outlook {
	sent := g.OwnNotifications(story)
	for i := range outlooks {
		o := &outlooks[i]
		if o.Notified && o.Known != nil && !g.hasAny(o.Known) {
			o.Notified, o.Last = false, time.Time{}
			for _, s := range sent { // a receiver forgets an alert that is muted later
				if g.Held && s.Receiver == o.Key.Receiver && s.Integration == o.Integration {
					o.Notified, o.Last = true, s.At.Time
				}
			}
		}
		if g.Held && !g.hasAny(o.NextFiring) && (len(o.NextFiring) > 0 || !o.Notified) {
			o.Next = time.Time{}
			o.Failures = 0
			o.Sending = false
			o.Limit = nil
		}
	}
	return outlooks
}

// OwnNotifications returns those steps of g's story that show a notification of its alerts. A record may not
// name them. For muted alerts, it then counts if they were not muted yet. For others, the outlooks know better.
func (g *Group) OwnNotifications(story *timeline.Story) (sent []timeline.Step) {
	isMuted := false
	for _, s := range story.Steps {
		switch {
		case s.Kind == timeline.Held || s.Kind == timeline.Unmuted:
			isMuted = s.Kind == timeline.Held
		case s.Kind == timeline.Sent && s.Omitted == 0 && (!s.AboutGroup || g.Held && !isMuted):
			sent = append(sent, s)
		}
	}
	return sent
}

func (g *Group) hasAny(set model.AlertSet) bool {
	return slices.ContainsFunc(g.View.Alerts, func(a dispatcher.GroupedAlert) bool { return set.Has(a.Alert.Hash) })
}
