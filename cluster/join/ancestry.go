package join

import (
	"math"

	"tocsin/dispatcher/service/authz"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// ancestry describes the past that two clusters share because one began from the state of the other (see
// package recovery). If one cluster still has a silence or timed record from that
// past and the other does not, the other has ended it, and it must not come back.
type ancestry struct {
	// returning is set if the previous cluster began from the state of the cluster being joined.
	returning backup.Fork
	// stale is set if the cluster being joined began from the state of the previous cluster, or if
	// both began from the same cluster.
	stale backup.Fork
	// known is the part of the shared past that the previous cluster is sure to have had. It is unset
	// if the other cluster began from the previous one, whose last node may have lagged behind.
	known backup.Fork
}

// ancestryOf compares the previous cluster's state, which may be nil, with the state of the cluster
// being joined.
func ancestryOf(previous, joined *fsm.View) (a ancestry) {
	if previous == nil {
		return a
	}
	if previous.Cluster() == joined.Cluster() { // a removed node returns; the cluster has all that was replicated
		return ancestry{stale: backup.Fork{Cluster: joined.Cluster(), Index: previous.Index(), At: math.MaxInt64}}
	}
	ours, theirs := backup.ForksOf(previous), backup.ForksOf(joined)
	if fork, ok := forkFrom(joined.Cluster(), ours); ok {
		return ancestry{returning: fork, known: fork}
	}
	if fork, ok := forkFrom(previous.Cluster(), theirs); ok {
		return ancestry{stale: fork}
	}
	for _, our := range ours {
		if their, ok := forkFrom(our.Cluster, theirs); ok {
			// The shared past ends at the earlier fork. After it, an index means another change in each cluster.
			shared := backup.Fork{Cluster: our.Cluster, Index: min(our.Index, their.Index), At: min(our.At, their.At)}
			return ancestry{stale: shared, known: shared}
		}
	}
	return a
}

// forkFrom returns the fork that left the given cluster.
func forkFrom(cluster model.ClusterID, forks []backup.Fork) (backup.Fork, bool) {
	for _, f := range forks {
		if f.Cluster == cluster {
			return f, true
		}
	}
	return backup.Fork{}, false
}

func (a ancestry) isShared() bool { return a.isStale() || a.returning.Cluster != "" }

func (a ancestry) isStale() bool { return a.stale.Cluster != "" }

// planEndings plans the end of the cluster's silences and timed records that this node ended
// while it was alone. For silences, it covers only those that the node no longer stores.
func (im *importAttempt) planEndings(v *fsm.View, now model.Millis, selected func(id string) bool) (writes []plannedWrite) {
	origin := im.ancestry.known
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
			check:   func(caller authz.Caller) error { return caller.AuthorizeSilence(s) },
		})
	}
	for _, r := range im.previous.records {
		current, ok := v.Record(r.Kind, r.Name)
		if !ok || !selected(r.Name) || !model.EndsSooner(r, current) {
			continue
		}
		writes = append(writes, plannedWrite{
			item: model.RefusedImport{Kind: recordKinds[r.Kind], ID: r.Name, Summary: "ended"},
			command: command.As(command.PutRecord{Record: r.Kind, Name: r.Name, BaseRev: current.Rev, Body: r.Body},
				r.Kind.String()+".import", r.Name, "ended"),
			count: new(int),
			check: authorizeRecordImport,
		})
	}
	return writes
}
