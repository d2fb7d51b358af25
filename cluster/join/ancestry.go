package join

import (
	"slices"

	"tocsin/dispatcher/oncall"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// ancestry describes the past that two clusters share because a node once continued alone (see
// recovery.DataDir.ContinueAlone). If one cluster still has a silence or acknowledgement from that
// past and the other does not, the other has ended it, and it must not come back.
type ancestry struct {
	// returning is set if the previous cluster began from the state of the cluster being joined.
	returning backup.Fork
	// stale is set if the cluster being joined began from the state of the previous cluster, or if
	// both began from the same cluster.
	stale backup.Fork
}

// ancestryOf compares the previous cluster's state, which may be nil, with the state of the cluster
// being joined.
func ancestryOf(previous, joined *fsm.View) (a ancestry) {
	if previous == nil {
		return a
	}
	switch ours, theirs := backup.ForkOf(previous), backup.ForkOf(joined); {
	case ours.Cluster == joined.Cluster():
		a.returning = ours
	case theirs.Cluster == previous.Cluster(), theirs.Cluster == ours.Cluster:
		a.stale = theirs
	}
	return a
}

func (a ancestry) isStale() bool { return a.stale.Cluster != "" }

// planEndings plans the end of the cluster's silences and acknowledgements that this node ended,
// and no longer stores, while it was alone.
func (im *importAttempt) planEndings(v *fsm.View, now model.Millis, selected func(id string) bool) (writes []plannedWrite) {
	origin := im.ancestry.returning
	if origin.Cluster == "" {
		return nil
	}
	for s := range v.Silences() {
		if _, stored := im.previous.state.Silence(s.ID); stored || s.IsOver(now) || !selected(s.ID) || !origin.Includes(s.Rev, s.UpdatedAt) {
			continue
		}
		writes = append(writes, plannedWrite{
			item:    model.RefusedImport{Kind: kindSilence, ID: s.ID, Summary: s.MatcherText()},
			command: command.As(command.ExpireSilence{ID: s.ID, At: now}, "silence.import", s.ID, "expired"),
			count:   new(int),
			check:   func(caller oncall.Caller) error { return caller.AuthorizeSilence(s) },
		})
	}
	for r := range v.Records(model.RecordAck) {
		stored := slices.ContainsFunc(im.previous.acks, func(ack model.Record) bool { return ack.Name == r.Name })
		if stored || !selected(r.Name) || !origin.Includes(r.Rev, r.Stamp) {
			continue
		}
		writes = append(writes, plannedWrite{
			item:    model.RefusedImport{Kind: kindAck, ID: r.Name, Summary: "removed"},
			command: command.As(command.DropRecord{Record: r.Kind, Name: r.Name, BaseRev: r.Rev}, "ack.import", r.Name, "removed"),
			count:   new(int),
			check:   authorizeAckImport,
		})
	}
	return writes
}
