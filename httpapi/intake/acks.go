package intake

import (
	"context"
	"fmt"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/mute"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/answer"
)

// KnownAcks are the acknowledgements as this node's state has them. *mute.Acks is one.
type KnownAcks interface {
	// Of returns who works on an alert at now, the newest first.
	Of(a *alert.Alert, now time.Time) []*model.Ack
	// Get returns the acknowledgement of an ID; nil if there is none.
	Get(id string) *model.Ack
}

// Acks takes acknowledgements in, from Tocsin's API and from the pages. It is safe for
// concurrent use.
type Acks struct {
	Known  KnownAcks
	Writer access.Writer
	Now    func() time.Time
}

// Add acknowledges alerts that fire now, for a time that may be 0 for the longest; with a team's
// token only the team's. Errors: mute.ErrInvalidAck, *access.Refusal, and those of Writer.
func (s *Acks) Add(ctx context.Context, by, comment string, alerts []*alert.Alert, lasts time.Duration) (*model.Ack, error) {
	alerts, err := ownAlerts(ctx, alerts)
	if err != nil {
		return nil, err
	}
	a, err := mute.NewAck(by, comment, alerts, lasts, s.Now())
	if err != nil {
		return nil, err
	}
	a.Team = access.TeamName(ctx)
	detail := fmt.Sprintf("alerts: %d, until %s, by %s", len(a.Alerts), model.AtMillis(a.Until).UTC().Format(time.RFC3339), by)
	if comment != "" {
		detail += ": " + comment
	}
	if err := s.Writer.PutRecord(ctx, a.Record(), access.Words{Action: "ack.create", Detail: detail}); err != nil {
		return nil, err
	}
	return a, nil
}

// End ends an acknowledgement: its alerts are repeated again. ErrNotFound: there is none of
// that ID.
func (s *Acks) End(ctx context.Context, id string) error {
	a := s.Known.Get(id)
	if a == nil {
		return answer.ErrNotFound
	}
	if err := madeByTeam(ctx, a.Team); err != nil {
		return err
	}
	r := model.Record{Kind: model.RecordAck, Name: a.ID, Rev: model.AnyRev}
	return s.Writer.DropRecord(ctx, r, access.Words{Action: "ack.end", Detail: "by " + a.By})
}
