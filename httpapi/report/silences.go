package report

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

const (
	// maxSilences limits each list of silences in a report.
	maxSilences = 50
	// maintenanceHorizon is how far a report looks ahead. It covers a weekly shift.
	maintenanceHorizon = 7 * 24 * time.Hour
)

// activeSilences returns the silences that are active at the given time and end first, and the number
// of the others.
func activeSilences(all iter.Seq[*model.Silence], at time.Time) (listed []apitypes.ReportSilence, more int) {
	isActive := func(s *model.Silence) bool { return s.State(model.MillisOf(at)) == model.SilenceActive }
	return listSilences(all, isActive, func(s *model.Silence) model.Millis { return s.EndsAt })
}

// upcomingSilences returns the silences that start next, and the number of the others within
// maintenanceHorizon. A recurring silence always holds its current or next window.
func upcomingSilences(all iter.Seq[*model.Silence], now time.Time) (listed []apitypes.ReportSilence, more int) {
	isUpcoming := func(s *model.Silence) bool {
		return s.State(model.MillisOf(now)) == model.SilencePending && s.StartsAt.Time().Sub(now) <= maintenanceHorizon
	}
	return listSilences(all, isUpcoming, func(s *model.Silence) model.Millis { return s.StartsAt })
}

func listSilences(
	all iter.Seq[*model.Silence], wanted func(*model.Silence) bool, sortKey func(*model.Silence) model.Millis,
) (listed []apitypes.ReportSilence, more int) {
	found := slices.DeleteFunc(slices.Collect(all), func(s *model.Silence) bool { return !wanted(s) })
	slices.SortFunc(found, func(a, b *model.Silence) int {
		return cmp.Or(cmp.Compare(sortKey(a), sortKey(b)), cmp.Compare(a.ID, b.ID))
	})
	listed = []apitypes.ReportSilence{}
	for _, s := range found[:min(len(found), maxSilences)] {
		listed = append(listed, apitypes.ReportSilence{
			ID: s.ID, Matchers: s.MatcherText(), CreatedBy: s.CreatedBy, Comment: s.Comment,
			StartsAt: model.AtMillis(s.StartsAt), EndsAt: model.AtMillis(s.EndsAt),
		})
	}
	return listed, len(found) - len(listed)
}
