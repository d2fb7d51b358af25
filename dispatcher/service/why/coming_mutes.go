package why

import (
	"slices"
	"strings"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// comingIntervalSteps names the time intervals that will prevent the next message of one of the outlooks.
func comingIntervalSteps(g *Group, outlooks []dispatcher.Outlook) []timeline.Step {
	i := slices.IndexFunc(outlooks, func(o dispatcher.Outlook) bool { return o.ComingMute != nil && len(o.ComingMute.Intervals) > 0 })
	if i < 0 {
		return nil
	}
	mute := outlooks[i].ComingMute
	return []timeline.Step{{
		At: model.At(mute.From), Kind: timeline.Next, Text: MutedText(g.View.Route, strings.Join(mute.Intervals, ", ")),
		Note: "While it is muted, this route neither notifies nor escalates.",
	}}
}

// pendingSilenceSteps describes the next silence that matches the group's lead alert. A start in the wrong
// time zone is a common reason for a silence without effect.
func (ex *Explainer) pendingSilenceSteps(g *Group) []timeline.Step {
	if g.Lead == nil || ex.opts.PendingSilences == nil {
		return nil
	}
	pending := ex.opts.PendingSilences(g.Lead.Alert, ex.opts.Now())
	if len(pending) == 0 {
		return nil
	}
	s := pending[0]
	return []timeline.Step{{
		At:      model.AtMillis(s.StartsAt),
		Kind:    timeline.Next,
		Text:    "A silence by " + authorOf(s) + " begins",
		Note:    s.Comment,
		Silence: s.ID,
	}}
}
