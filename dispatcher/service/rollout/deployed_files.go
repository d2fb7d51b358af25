package rollout

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// A file that is not an edit is applied if it has been deployed: the members have the same text, and
// the cluster's copy has not overruled that text.
//
// A new copy overrules the texts that are on the members' disks when it arrives, so a rollback stays
// in force until the files change. They stop being overruled once the members have the copy's own
// text, because a return to one of them is then a revert.
//
// A copy that came from a reload can also be taken back; see isTakenBack.

// deployment says whether the text of a file has been deployed, or why not.
type deployment uint8

const (
	deployed deployment = iota
	overruled
	// leftover means that the file probably came with the machine; see leftover_files.go.
	leftover
	// membersDiffer means that another member has a different text. A majority is not enough,
	// because an edit on one node must survive a reload of the others.
	membersDiffer
	// membersUnknown means that too few members have reported their texts.
	membersUnknown
)

// checkDeployment judges f, which is outdated or has diverged.
func (m *Manager) checkDeployment(ctx context.Context, active *model.ConfigVersion, f localFile, state fileState) deployment {
	record := m.overruledBy(f)
	if !record.exists {
		return membersUnknown
	}
	if slices.Contains(record.sums, f.bareSum) {
		return overruled
	}
	if state == outdated && m.leftoverReason(active, f) != "" {
		return leftover
	}
	return m.compareWithMembers(ctx, f, state)
}

// compareWithMembers returns deployed if the members agree on the text of f.
func (m *Manager) compareWithMembers(ctx context.Context, f localFile, state fileState) deployment {
	others, members := m.opts.Cluster.ConfigFilesOfMembers(ctx)
	if len(f.otherTexts(others)) > 0 {
		return membersDiffer
	}
	// This node has seen a diverged file change. An outdated one may be old, or the package's default:
	// two new nodes with such a file must not outvote a member that is down.
	needed := members
	if state == diverged {
		needed = members/2 + 1
	}
	if 1+len(others) < needed {
		return membersUnknown
	}
	return deployed
}

// isTakenBack reports whether the cluster's copy of f came from a reload, and all members now have the
// text of f instead, as after a reload of a half-written file. One of them must have had the copy on its
// disk. Otherwise the node with an edit has merely been lost or replaced, and the edit must survive it.
func (m *Manager) isTakenBack(ctx context.Context, active *model.ConfigVersion, f localFile) bool {
	v, retained, _ := m.Version(f.upstream.Rev) // if the version cannot be read, the cluster's copy stays
	if !retained || !v.IsFromReload() || emptyReason(active, f) != "" {
		return false
	}
	others, members := m.opts.Cluster.ConfigFilesOfMembers(ctx)
	hadCopy := func(other model.MemberFiles) bool { return slices.Contains(other.LastMatched, f.upstream) }
	return 1+len(others) == members && len(f.otherTexts(others)) == 0 && slices.ContainsFunc(others, hadCopy)
}

// overruledRecord is the replicated list of the texts that the cluster's copy of a file has overruled.
type overruledRecord struct {
	// exists is false from the arrival of a copy until a node has recorded the texts.
	exists bool
	sums   [][32]byte
	// rev is the base for the next write. It may belong to the record of an earlier copy.
	rev uint64
}

func (m *Manager) overruledBy(f localFile) overruledRecord {
	r, _ := m.opts.Machine.View().Record(model.RecordOverruled, f.name)
	var body model.OverruledFiles
	if wire.Decode(r.Body, &body) != nil || body.By != f.upstream {
		return overruledRecord{rev: r.Rev}
	}
	return overruledRecord{exists: true, sums: body.Sums, rev: r.Rev}
}

// trackMembersFiles calls recordOverruled and findLeftovers after each new version, and at intervals,
// until ctx is canceled. Every node does this, and the first write wins.
func (m *Manager) trackMembersFiles(ctx context.Context) {
	for {
		nextVersion := m.lastLoad.Load().superseded
		pause := compareInterval
		if err := m.recordOverruled(ctx); err != nil {
			m.log.Debug("Failed to record the overruled configuration files; retrying", "err", err)
			pause = membersInterval
		}
		found, hasOwn := m.findLeftovers(ctx)
		m.setLeftovers(found)
		if hasOwn {
			pause = membersInterval // the warning should follow a removal or an export promptly
		}
		select {
		case <-ctx.Done():
			return
		case <-nextVersion:
		case <-time.After(pause):
		}
	}
}

// recordOverruled records the texts that a new copy overrules, and clears the record once the copy's
// own text has been deployed. It never applies a file.
func (m *Manager) recordOverruled(ctx context.Context) error {
	active := m.active()
	if active == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	own := ReportFiles(m.opts.Files, m.opts.Marks)
	askMembers := sync.OnceValues(func() ([]model.MemberFiles, int) { return m.opts.Cluster.ConfigFilesOfMembers(ctx) })

	for _, clusterCopy := range split(m.opts.Files, active, active) {
		record := m.overruledBy(clusterCopy)
		mayClear := len(record.sums) > 0 && clusterCopy.sumIn(own.ConfigFileSums) == clusterCopy.bareSum
		if record.exists && !mayClear {
			continue
		}
		others, members := askMembers()
		if 1+len(others) <= members/2 {
			return errors.New("too few members responded")
		}
		if m.active().Rev != active.Rev {
			return nil // the next version gets a call of its own
		}
		texts := m.textsToOverrule(clusterCopy, append(others, own))
		if record.exists && len(texts) > 0 {
			continue // a text that came after the copy is not overruled
		}
		body := wire.Encode(model.OverruledFiles{By: clusterCopy.upstream, Sums: texts})
		put := command.PutRecord{Record: model.RecordOverruled, Name: clusterCopy.name, BaseRev: record.rev, Body: body}
		if _, err := m.opts.Proposer.Propose(ctx, model.Actor{}, put); err != nil {
			return err
		}
	}
	return nil
}

// textsToOverrule returns the checksums of the members' texts that differ from the cluster's copy. It
// returns none if the copy's own text has been deployed.
func (m *Manager) textsToOverrule(clusterCopy localFile, members []model.MemberFiles) [][32]byte {
	texts := clusterCopy.otherTexts(members)
	someMemberHasCopy := len(texts) < len(members)
	if m.opts.DeployedFiles && someMemberHasCopy {
		return nil
	}
	return texts
}

// otherTexts returns a checksum for each of the members whose text differs from f.
func (f localFile) otherTexts(members []model.MemberFiles) (sums [][32]byte) {
	for _, files := range members {
		if sum := f.sumIn(files.ConfigFileSums); sum != f.bareSum {
			sums = append(sums, sum)
		}
	}
	return sums
}
