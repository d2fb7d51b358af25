package report

import (
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// Incidents lists every run for which a notification was attempted, oldest first.
func (s *Summary) Incidents() []apitypes.ReportIncident {
	all := []apitypes.ReportIncident{}
	for _, r := range s.Runs {
		if r.firstAttempt.IsZero() {
			continue
		}
		row := apitypes.ReportIncident{
			Group: r.ID, Labels: r.Labels.Map(), StartedAt: model.At(r.Start), EndedAt: model.At(r.End), EndUnknown: r.EndUnknown,
			Urgent: r.wasIncident(), Escalated: r.First(history.Escalated) != nil, Unanswered: r.IsUnanswered(), Receivers: []string{},
		}
		for i := range r.Events {
			if e := &r.Events[i]; isSent(e) {
				if len(row.Receivers) == 0 {
					row.NotifiedAt = model.At(e.At)
				}
				row.Receivers = wording.AppendNew(row.Receivers, e.Delivery.Key.Receiver)
			}
		}
		if r.Answer != nil {
			row.AckedAt, row.AckedBy = model.AtMillis(r.Answer.At), r.Answer.By
		}
		all = append(all, row)
	}
	return all
}
