package ui

import (
	"context"
	"sync"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// viewBuilder builds the data of views from one snapshot of the groups, for one caller.
type viewBuilder struct {
	ui     *UI
	now    time.Time
	groups []dispatcher.GroupView
	// parallel returns the index of the groups with the same alerts, which share a row.
	parallel func() why.ParallelGroups
	// commonLabels returns the labels to offer for grouping. The caller must not modify them.
	commonLabels func() []string
	// canWrite is set if the caller may silence and acknowledge alerts.
	canWrite bool
	// offersTests is set if the caller may test receivers, or has yet to sign in.
	offersTests bool
	// mayTest is set if the caller has the role for tests and previews, at least in some team.
	mayTest bool
	// writer is the caller, with the teams that its changes are limited to.
	writer authz.Caller
	// silenceLimits returns the limits that apply to the caller's silences.
	silenceLimits func() silence.Limits
	// foldLines is the number of groups that each fold shows.
	foldLines int
	// verdicts caches the verdicts of unsuppressed groups by ID. A group can have many rows.
	verdicts map[string]timeline.Verdict
	// running returns the running configuration, which it reads once.
	running func() dispatcher.RunningConfig
}

func (u *UI) builderFor(ctx context.Context, snap *snapshot) *viewBuilder {
	writer, canWrite := callerAt(ctx, onCallPolicy)
	mayTest := access.MayCall(ctx, receiverTestPolicy)
	vb := &viewBuilder{
		ui: u, now: u.now(),
		canWrite: canWrite, writer: writer, verdicts: make(map[string]timeline.Verdict),
		running: sync.OnceValue(u.svc.Dispatcher.RunningConfig), commonLabels: snap.commonLabels,
		mayTest: mayTest, offersTests: mayTest || access.SignedIn(access.Actor(ctx)) == "",
		silenceLimits: sync.OnceValue(func() silence.Limits { return u.silenceLimits(ctx) }),
	}
	vb.setGroups(snap.groups)
	return vb
}

func (vb *viewBuilder) setGroups(views []dispatcher.GroupView) {
	vb.groups = views
	vb.parallel = sync.OnceValue(func() why.ParallelGroups { return why.FindParallelGroups(views) })
}

func (u *UI) newBuilder(ctx context.Context) *viewBuilder {
	return u.builderFor(ctx, u.currentSnapshot())
}

// eachAlert calls visit once for each alert, even if it is in several groups.
func (vb *viewBuilder) eachAlert(visit func(*dispatcher.GroupedAlert)) {
	seen := make(map[model.AlertHash]struct{})
	for i := range vb.groups {
		for j := range vb.groups[i].Alerts {
			a := &vb.groups[i].Alerts[j]
			if len(a.Receivers) == 1 { // it is in no other group
				visit(a)
			} else if _, duplicate := seen[a.Alert.Hash]; !duplicate {
				seen[a.Alert.Hash] = struct{}{}
				visit(a)
			}
		}
	}
}
