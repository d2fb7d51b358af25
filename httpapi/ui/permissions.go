package ui

import (
	"slices"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
)

// The predicates in this file decide which buttons a view offers. They ask the checks that the services use.

// mayHandle reports whether the caller may acknowledge and silence the alert.
func (vb *viewBuilder) mayHandle(a *dispatcher.GroupedAlert) bool {
	_, owned := vb.writer.Scope.Owner(a.Alert.Labels)
	return vb.canWrite && owned
}

func (vb *viewBuilder) maySilence(a *dispatcher.GroupedAlert) bool {
	return isUnsilenced(a) && vb.mayHandle(a)
}

// mayUnack reports whether the caller may end all acknowledgements of the alerts.
func (vb *viewBuilder) mayUnack(alerts []*dispatcher.GroupedAlert) bool {
	isForeign := func(a *model.Ack) bool { return vb.writer.AuthorizeRecord(a.Teams) != nil }
	return !vb.writer.Scope.IsRestricted() || !slices.ContainsFunc(alerts, func(a *dispatcher.GroupedAlert) bool {
		return slices.ContainsFunc(vb.acksOf(a), isForeign)
	})
}

// mayCopy reports whether the caller may create a silence with the matchers of s.
func (vb *viewBuilder) mayCopy(s *model.Silence) bool {
	return vb.canWrite && vb.writer.RestrictSilence(&model.Silence{MatcherSets: s.MatcherSets}) == nil
}

// mayAddNote reports whether the caller may attach a note to the groups of the stories.
func (vb *viewBuilder) mayAddNote(stories []*timeline.Story) bool {
	return vb.canWrite && !slices.ContainsFunc(stories, func(s *timeline.Story) bool {
		_, owned := vb.writer.Scope.Owner(alert.NewLabels(s.Labels))
		return !owned
	})
}

// mayRemoveNote reports whether the caller may remove the note with the given ID.
func (vb *viewBuilder) mayRemoveNote(id string) bool {
	n := vb.ui.svc.Notes.Find(id)
	return vb.canWrite && n != nil && vb.writer.AuthorizeRecord(n.Teams) == nil
}

// mayTest reports whether the caller's teams allow a test of the receiver.
func (vb *viewBuilder) mayTest(receiver string) bool {
	return vb.canWrite && vb.writer.MayTest(receiver)
}
