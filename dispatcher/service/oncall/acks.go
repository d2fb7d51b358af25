package oncall

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/authz"
	"tocsin/fsm/model"
)

// CatchUpFunc waits until this node's state includes every acknowledged write.
type CatchUpFunc func(context.Context) error

// RecordWriter changes replicated records. Its methods return once the change is visible on this
// node. *silences.Store implements it.
type RecordWriter interface {
	PutRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error
	DropRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error
}

// Acks creates, lists and ends acknowledgements. It is safe for concurrent use.
type Acks struct {
	// Groups returns the node's groups. If it is set, a new acknowledgement records the groups of its
	// alerts for the history. It must be set before the first use.
	Groups func(dispatcher.GroupFilter) []dispatcher.GroupView

	index   *ack.Index
	writer  RecordWriter
	catchUp CatchUpFunc
	now     func() time.Time
}

// NewAcks returns an Acks that reads from index and writes to w.
func NewAcks(index *ack.Index, w RecordWriter, catchUp CatchUpFunc, now func() time.Time) *Acks {
	return &Acks{index: index, writer: w, catchUp: catchUp, now: now}
}

// Of returns the acknowledgements that cover the alert at the given time, newest first.
func (s *Acks) Of(a *alert.Alert, now time.Time) []*model.Ack { return s.index.Of(a, now) }

// ActiveAck is an acknowledgement together with those of its alerts that are still firing.
type ActiveAck struct {
	Ack    *model.Ack
	Alerts []*alert.Alert
}

// List returns the acknowledgements that currently cover an alert in one of the given groups,
// newest first.
func (s *Acks) List(groups []dispatcher.GroupView, now time.Time) []ActiveAck {
	var active []ActiveAck
	indexByID := make(map[string]int)
	seen := make(map[model.AlertHash]bool)
	for _, g := range groups {
		for _, a := range g.Alerts {
			if seen[a.Alert.Hash] {
				continue
			}
			seen[a.Alert.Hash] = true
			for _, covering := range s.Of(a.Alert, now) {
				i, ok := indexByID[covering.ID]
				if !ok {
					i = len(active)
					indexByID[covering.ID] = i
					active = append(active, ActiveAck{Ack: covering})
				}
				active[i].Alerts = append(active[i].Alerts, a.Alert)
			}
		}
	}
	slices.SortFunc(active, func(x, y ActiveAck) int {
		return cmp.Or(cmp.Compare(y.Ack.At, x.Ack.At), cmp.Compare(x.Ack.ID, y.Ack.ID))
	})
	return active
}

// Add acknowledges firing alerts for ttl; 0 means the maximum. It skips the alerts that do not
// belong to the caller's team. The errors include those of ack.New.
func (s *Acks) Add(
	ctx context.Context, caller authz.Caller, by, comment string, alerts []*alert.Alert, ttl time.Duration,
) (*model.Ack, error) {
	return s.AddWithID(ctx, caller, "", by, comment, alerts, ttl)
}

// Exists reports whether this node has an acknowledgement with the ID, even one that has ended.
func (s *Acks) Exists(id string) bool { return s.index.Get(id) != nil }

// Find returns the acknowledgement with the ID, even one that has ended, or nil.
func (s *Acks) Find(id string) *model.Ack { return s.index.Get(id) }

// Latest is like Find, but returns the rest of an acknowledgement that was ended for only some of its alerts.
func (s *Acks) Latest(id string) *model.Ack {
	a := s.Find(id)
	for a != nil && a.EndedBy != "" && s.Exists(ack.RestID(a.ID)) {
		a = s.Find(ack.RestID(a.ID))
	}
	return a
}

// AlertsOf returns the alerts of the result of Latest, or nil.
func (s *Acks) AlertsOf(id string) model.AlertSet {
	if a := s.Latest(id); a != nil {
		return a.Alerts
	}
	return nil
}

// FindEqual returns an active acknowledgement that makes a new one with these values needless, or nil. It
// catches up first, because a node that was frozen handles a press after the user has repeated it elsewhere.
func (s *Acks) FindEqual(ctx context.Context, caller authz.Caller, by, comment string, alerts []*alert.Alert) *model.Ack {
	alerts, _, err := caller.FilterAlerts(alerts)
	if err != nil || len(alerts) == 0 {
		return nil
	}
	_ = s.catchUp(ctx) // without a quorum, this node's state must do
	by, now := strings.TrimSpace(caller.Actor.Author(by)), s.now()
	for _, x := range s.Of(alerts[0], now) {
		isMissing := func(a *alert.Alert) bool { return !ack.Covers(x, a, model.MillisOf(now)) }
		if x.By == by && (comment == "" || comment == x.Comment) && !slices.ContainsFunc(alerts, isMissing) {
			return x
		}
	}
	return nil
}

// AddWithID is like Add, but uses the given ID unless it is empty. With a quorum, it returns
// model.ErrConflict if the ID is taken.
func (s *Acks) AddWithID(
	ctx context.Context, caller authz.Caller, id, by, comment string, alerts []*alert.Alert, ttl time.Duration,
) (*model.Ack, error) {
	by = caller.Actor.Author(by)
	alerts, teams, err := caller.FilterAlerts(alerts)
	if err != nil {
		return nil, err
	}
	a, err := ack.New(by, comment, alerts, ttl, s.now())
	if err != nil {
		return nil, err
	}
	a.ID = cmp.Or(id, a.ID)
	a.Teams = teams
	a.Groups = s.groupIDs(a.Alerts)
	detail := fmt.Sprintf("alerts: %d, until %s, by %s", len(a.Alerts), model.AtMillis(a.Until).UTC().Format(time.RFC3339), by)
	if comment != "" {
		detail += ": " + comment
	}
	audit := model.AuditNote{Action: "ack.create", Detail: detail}
	if err := s.writer.PutRecord(ctx, caller.ActorFor(a.Teams), a.Record(), audit); err != nil {
		return nil, err
	}
	return a, nil
}

// groupIDs returns the IDs of at most model.MaxAckGroups groups that contain one of the alerts.
func (s *Acks) groupIDs(alerts model.AlertSet) (ids []string) {
	if s.Groups == nil {
		return nil
	}
	groups := s.Groups(dispatcher.GroupFilter{Alert: func(a *alert.Alert, _ dispatcher.AlertStatus) bool { return alerts.Has(a.Hash) }})
	for i := range groups[:min(len(groups), model.MaxAckGroups)] {
		ids = append(ids, model.GroupID(groups[i].Receiver, groups[i].LedgerKey))
	}
	return ids
}

// End ends an acknowledgement or its rest now, so that notifications for its alerts repeat again. It returns
// model.ErrNotFound if no such acknowledgement is active. Without a quorum it can end only
// acknowledgements that have reached this node.
func (s *Acks) End(ctx context.Context, caller authz.Caller, id string) error {
	staleErr := s.catchUp(ctx)
	a := s.Latest(id)
	if a == nil || !a.IsActive(model.MillisOf(s.now())) {
		return cmp.Or[error](staleErr, model.ErrNotFound)
	}
	if err := caller.AuthorizeRecord(a.Teams); err != nil {
		return err
	}
	return s.writeEnd(ctx, caller, *a)
}

// writeEnd stores a as ended now.
func (s *Acks) writeEnd(ctx context.Context, caller authz.Caller, a model.Ack) error {
	a.Until, a.EndedBy = max(a.At, model.MillisOf(s.now())), cmp.Or(caller.Actor.Name, "anonymous")
	r := a.Record()
	r.Rev = model.AnyRev
	return s.writer.PutRecord(ctx, caller.ActorFor(a.Teams), r, model.AuditNote{Action: "ack.end", Detail: "by " + a.By})
}

// EndFor ends the acknowledgements of the given alerts only. If an acknowledgement also covers
// other alerts in groups, it is replaced by one for those alerts, with the same author and times.
func (s *Acks) EndFor(ctx context.Context, caller authz.Caller, alerts []*alert.Alert, groups []dispatcher.GroupView) error {
	if err := s.AuthorizeEnd(caller, alerts); err != nil {
		return err
	}
	selected := make(map[model.AlertHash]bool, len(alerts))
	for _, a := range alerts {
		selected[a.Hash] = true
	}
	isSelected := func(a *alert.Alert) bool { return selected[a.Hash] }
	active := slices.DeleteFunc(s.List(groups, s.now()), func(x ActiveAck) bool { return !slices.ContainsFunc(x.Alerts, isSelected) })
	for _, x := range active {
		if err := s.endExcept(ctx, caller, x.Ack, slices.DeleteFunc(x.Alerts, isSelected)); err != nil {
			return err
		}
	}
	return nil
}

// AuthorizeEnd checks that the caller may end all acknowledgements of the alerts.
func (s *Acks) AuthorizeEnd(caller authz.Caller, alerts []*alert.Alert) error {
	now := s.now()
	for _, a := range alerts {
		for _, x := range s.Of(a, now) {
			if err := caller.AuthorizeRecord(x.Teams); err != nil {
				return err
			}
		}
	}
	return nil
}

// endExcept ends an acknowledgement, except for some of its alerts. It divides the alerts and the
// groups between two records, so that the history shows an end only where there is one.
func (s *Acks) endExcept(ctx context.Context, caller authz.Caller, a *model.Ack, kept []*alert.Alert) error {
	if len(kept) == 0 {
		return s.End(ctx, caller, a.ID)
	}
	rest, ended := ack.Narrow(a, kept), *a
	if s.Exists(rest.ID) { // an earlier attempt has stopped halfway
		rest.ID = ack.NewID()
	}
	rest.Groups = s.groupIDs(rest.Alerts)
	ended.Alerts = a.Alerts.Minus(rest.Alerts)
	affected := s.groupIDs(ended.Alerts)
	ended.Groups = slices.DeleteFunc(slices.Clone(a.Groups), func(id string) bool {
		return slices.Contains(rest.Groups, id) && !slices.Contains(affected, id)
	})
	// Write the replacement first, so that its alerts are never unacknowledged.
	note := model.AuditNote{Action: "ack.create", Detail: fmt.Sprintf("alerts: %d, the rest of %s, by %s", len(kept), a.ID, rest.By)}
	if err := s.writer.PutRecord(ctx, caller.ActorFor(rest.Teams), rest.Record(), note); err != nil {
		return err
	}
	return s.writeEnd(ctx, caller, ended)
}
