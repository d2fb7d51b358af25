package ui

import (
	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// runParam returns the value of the parameter "run" for a history.Run.Mark. It is empty for an open run.
func runParam(mark model.Millis) string {
	if mark == 0 {
		return ""
	}
	return formatMillis(mark)
}

// groupURL returns the URL of a group's view. If mark is not 0, the view stays with that ended run.
func groupURL(id string, mark model.Millis) string {
	if mark == 0 {
		return buildURL("group", "id", id)
	}
	return buildURL("group", "id", id, "run", runParam(mark))
}

// endedRunBody returns the view of the ended run that the parameter "run" selects, even if the group fires again.
func (vb *viewBuilder) endedRunBody(id, run string) (groupBody, bool) {
	mark := parseMillis(run)
	if mark == 0 {
		return groupBody{}, false
	}
	story, ok := vb.ui.svc.Why.RunStory(id, mark)
	if !ok {
		return groupBody{}, false
	}
	b := groupBody{Row: row{Group: id}, MayRemoveNote: vb.mayRemoveNote, Gone: true, Why: "What happened"}
	vb.describeEnded(&b, &story, "")
	if views := vb.groupsWithID(id); len(views) > 0 {
		b.Total = len(views[0].Alerts)
	}
	return b, true
}

// describeEnded fills in b from the story of an ended run, or of the ended alert whose alertID is only.
func (vb *viewBuilder) describeEnded(b *groupBody, story *timeline.Story, only string) {
	ended := new(alert.FromLabels(alert.NewLabels(story.Labels)))
	b.story, b.stories, b.Row.Title = *story, []*timeline.Story{story}, groupTitle(story.Group)
	if only != "" {
		b.Row.Title = describeAlerts([]*alert.Alert{ended})
	} else if story.More == 0 {
		b.Row.Where = newLocation(describe.Place([]*alert.Alert{ended}))
	}
	noteURL := buildURL("note", "group", b.Row.Group, "alert", only)
	if only == "" && story.Run != 0 { // the form stays with this run if the group fires again
		noteURL = buildURL("note", "group", b.Row.Group, "run", runParam(story.Run))
	}
	vb.offerNote(b, noteURL, dispatcher.GroupedAlert{Alert: ended})
	b.Table.Count = 1 + story.More
	for name, value := range ended.Labels.All() {
		b.Table.Shared = append(b.Table.Shared, labelDetail{clip(name), clip(value), fitURL(match.EqualText(name, value))})
	}
	// Only the store has annotations. Those of a later firing would have other values.
	if record, ok := vb.ui.svc.Alerts.Get(ended.Hash); ok {
		if a := record.Load(); a.Resolved(vb.now) && (story.Run == 0 || model.MillisOf(alert.Time(a.StartsAt)) <= story.Run) {
			b.Row.Links = alertLinks(&dispatcher.GroupedAlert{Alert: a})
			if story.More == 0 { // otherwise they would seem to describe the whole group
				b.Table.Annotations = sharedAnnotations([]*alert.Alert{a}, &b.Row)
			}
		}
	}
}

// IsRunOver reports whether the view is about a run that has ended as a whole.
func (b groupBody) IsRunOver() bool { return b.story.Run != 0 }
