package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/enroll"
	"tocsin/fsm"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// A node that is the only member of its cluster joins another cluster in three steps (I25):
//
//  1. Node.Join has the other cluster admit the node (cluster.Node.PrepareJoin), and asks the
//     node's owner for a restart.
//  2. Open moves the old cluster's files aside, and the node joins with an empty Raft log.
//  3. The node imports its silences, acknowledgements and ledger from the old files.
//
// Until the import is done the old silences and ledger count on this node, so that it notifies
// correctly even if it never reaches the new cluster. Each start resumes an unfinished join.

const (
	// holdAlerts is how long a node that sees the new cluster keeps its alerts from the other
	// members, which would notify about them until they have its silences and ledger. The
	// node's own dispatcher waits too, as it does at every start until alerts are exchanged.
	holdAlerts = 30 * time.Second
	// joinPoll is how long Join waits for a pending join.
	joinPoll = 2 * time.Second
)

// joiner moves a node from its single-node cluster into another cluster.
type joiner struct {
	n *Node
	// done is closed when no import is pending.
	done chan struct{}
	// previous is nil when no import is pending.
	previous atomic.Pointer[previousCluster]
	alerts   alertGate

	// busy holds a token during Node.Join.
	busy chan struct{}

	mu     sync.Mutex // guards record and its file
	record datadir.Join
}

// resumeJoin performs step 2 if it is due, and loads the data that remains to be imported.
func (n *Node) resumeJoin() error {
	dir := n.opts.Settings.DataDir
	record, err := recovered(n, filepath.Join(dir, datadir.JoinFile), func() (datadir.Join, error) { return datadir.ResumeJoin(dir) })
	if err != nil {
		return err
	}
	j := &joiner{n: n, done: make(chan struct{}), busy: make(chan struct{}, 1), record: record}
	n.join = j
	if !record.IsPending() {
		close(j.done)
		return nil
	}
	previous := j.readPrevious()
	j.previous.Store(previous)
	j.alerts.closed.Store(true)
	n.inherited.Store(previous.inherited())
	n.opts.Logger.Info("Joining another cluster", "address", record.Address, "kept_in", previous.dir)
	return nil
}

// start runs step 3 in the background, if it is due.
func (j *joiner) start() error {
	if !j.pending() {
		return nil
	}
	j.n.background("import after a join", closeFile, j.finish)
	j.n.background("alerts held for a join", closeFile, j.releaseAlerts)
	return nil
}

// finish imports the previous cluster's data, and retries until the cluster has it or ctx ends.
func (j *joiner) finish(ctx context.Context) error {
	n := j.n
	select {
	case <-n.cluster.Ready():
	case <-ctx.Done():
		return nil
	}
	var warned time.Time
	for {
		err := j.importAll(ctx)
		if err == nil {
			break
		}
		if ctx.Err() == nil && time.Since(warned) >= importLogInterval {
			n.opts.Logger.Warn("Failed to import data of the previous cluster; retrying", "err", err)
			warned = time.Now()
		}
		select {
		case <-time.After(importRetryInterval):
		case <-ctx.Done():
			return nil
		}
	}
	n.inherited.Store(nil)
	j.previous.Store(nil)
	j.alerts.closed.Store(false)
	n.dispatch.SilencesChanged()
	close(j.done)
	return nil
}

// releaseAlerts opens the alert gate if the import takes too long. The node may be leaving
// notifications to the other members by then, and a duplicate is better than a miss.
func (j *joiner) releaseAlerts(ctx context.Context) error {
	const step = time.Second
	for seen := time.Duration(0); seen < holdAlerts; {
		if j.await(ctx, step) || ctx.Err() != nil {
			return nil
		}
		if q := j.n.cluster.Peers.Quorum(); q.Held || q.Elsewhere {
			seen += step
		}
	}
	j.n.opts.Logger.Warn("Sharing alerts before the import is done; notifications may be repeated")
	j.alerts.closed.Store(false)
	return nil
}

// await waits until no import is pending, for at most limit, and reports whether none is.
func (j *joiner) await(ctx context.Context, limit time.Duration) bool {
	if !j.pending() {
		return true
	}
	select {
	case <-j.done:
		return true
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return false
}

// pending reports whether the node has left its previous cluster and has yet to import its data.
func (j *joiner) pending() bool { return j.previous.Load() != nil }

func (j *joiner) current() datadir.Join {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.record
}

// pendingRecord returns the pending join, or the zero Join.
func (j *joiner) pendingRecord() datadir.Join {
	if !j.pending() {
		return datadir.Join{}
	}
	return j.current()
}

// update changes the record and its file. After an error both are unchanged.
func (j *joiner) update(change func(*datadir.Join)) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	next := j.record
	change(&next)
	if err := next.Save(j.n.opts.Settings.DataDir); err != nil {
		return fmt.Errorf("record the join: %w", err)
	}
	j.record = next
	return nil
}

// previousConfig returns the previous cluster's configuration while a join is pending, or nil.
func (j *joiner) previousConfig() *model.ConfigVersion {
	if p := j.previous.Load(); p != nil && p.state != nil {
		return p.state.Config()
	}
	return nil
}

// accessRecords returns the API tokens and access policy in force. The previous cluster's apply
// until the node has state of the new one, so that a stalled join does not open a restricted API.
func (j *joiner) accessRecords() access.Records {
	v := j.n.machine.View()
	if p := j.previous.Load(); p != nil && p.state != nil && v.Cluster() == "" {
		return previousRecords{p.state}
	}
	return v
}

// previousRecords keeps the revisions of two clusters apart, because access.Keys caches by revision.
type previousRecords struct{ *fsm.View }

// RecordRev implements access.Records.
func (r previousRecords) RecordRev() uint64 { return r.View.RecordRev() | 1<<63 }

// Join makes this node join the cluster of the node at r.Address. It is idempotent.
//
// If the node is the only member of its own cluster, the result is Pending and Restart is closed.
// The reopened node completes the join by itself; call Join on it to get the outcome. Errors: those
// of cluster.Node.PrepareJoin and cluster.Node.JoinAt.
func (n *Node) Join(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	j := n.join
	select {
	case j.busy <- struct{}{}:
		defer func() { <-j.busy }()
	case <-ctx.Done():
		return model.JoinResult{}, ctx.Err()
	}
	switch record := j.current(); {
	case record.Phase == datadir.JoinAdmitted:
		return admitted(record), nil
	case j.pending():
		return j.resume(ctx, r)
	case n.cluster.Members.IsAlone():
		return j.begin(ctx, r)
	}
	did, err := n.cluster.Members.JoinAt(ctx, r.Address, r.Token)
	if err != nil {
		return model.JoinResult{}, err
	}
	return j.outcome(ctx, did, r.ImportToken)
}

func admitted(record datadir.Join) model.JoinResult {
	return model.JoinResult{Pending: true, Message: "the cluster at " + record.Address + " has admitted this node, which is restarting to join it"}
}

// begin performs step 1.
func (j *joiner) begin(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	if j.n.inherited.Load() != nil {
		return model.JoinResult{}, model.Errorf(model.ErrUnavailable, "this node is still importing Alertmanager's data; retry in a moment")
	}
	record, err := j.n.cluster.Members.PrepareJoin(ctx, r)
	if err != nil {
		return model.JoinResult{}, err
	}
	j.mu.Lock()
	j.record = record
	j.mu.Unlock()
	j.n.opts.Logger.Info("Admitted to another cluster; restarting to join it", "address", r.Address, "new_id", record.Node)
	j.n.restartSoon()
	return admitted(record), nil
}

// resume waits briefly for a pending join. A request with another address redirects the join, in
// case the first member is gone.
func (j *joiner) resume(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	record := j.current()
	if r.Address != record.Address {
		if _, err := j.n.cluster.Members.JoinAt(ctx, r.Address, r.Token); err != nil {
			return model.JoinResult{}, err
		}
	}
	if r.Address != record.Address || r.ImportToken != "" && r.ImportToken != record.ImportToken {
		err := j.update(func(to *datadir.Join) {
			if to.IsPending() {
				to.Address, to.ImportToken = r.Address, cmp.Or(r.ImportToken, to.ImportToken)
			}
		})
		if err != nil {
			return model.JoinResult{}, err
		}
	}
	if !j.await(ctx, joinPoll) && j.n.machine.View().Cluster() == "" {
		// The node at the address may have been reinstalled, and needs to admit this one again.
		again, cancel := context.WithTimeout(ctx, joinPoll)
		defer cancel()
		if _, err := j.n.cluster.Members.JoinAt(again, r.Address, r.Token); err != nil {
			j.n.opts.Logger.Warn("Failed to repeat the request to join", "address", r.Address, "err", err)
		}
	}
	if j.pending() {
		waits := cmp.Or(j.n.cluster.Status().Node.Waiting, "the import of its data")
		return model.JoinResult{Pending: true, Message: "this node is waiting for " + waits}, nil
	}
	return j.outcome(ctx, fmt.Sprintf("this node is a member of cluster %s now", j.n.machine.View().Cluster()), r.ImportToken)
}

// outcome returns the result of a finished join. Given a token, it first retries the refused imports.
func (j *joiner) outcome(ctx context.Context, did, token string) (model.JoinResult, error) {
	report := j.current().Import
	if report == nil || report.Cluster != j.n.machine.View().Cluster() {
		return model.JoinResult{Message: did}, nil
	}
	if token != "" && len(report.Refused) > 0 {
		if err := j.importRefused(ctx, *report, token); err != nil {
			return model.JoinResult{}, err
		}
		if len(j.current().Import.Refused) < len(report.Refused) {
			did = "imported items that the cluster had refused before"
		}
	}
	return model.JoinResult{Message: did, Import: j.current().Import}, nil
}

// joiningAPI implements admin.Joining.
type joiningAPI struct {
	*enroll.CA
	join *joiner
}

// Admit implements admin.Joining.
func (a joiningAPI) Admit(ctx context.Context, who model.Actor, address string) (string, error) {
	return a.join.n.cluster.Members.Admit(ctx, who, address)
}

// Join implements admin.Joining.
func (a joiningAPI) Join(ctx context.Context, r model.JoinRequest) (model.JoinResult, error) {
	return a.join.n.Join(ctx, r)
}

// alertGate blocks the connections of the alert exchange while it is closed. The zero value is open.
type alertGate struct{ closed atomic.Bool }

var errAlertsHeld = errors.New("this node is still importing its silences and notification log")

type dialFunc = func(ctx context.Context, address string) (net.Conn, error)

func (g *alertGate) dial(next dialFunc) dialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if g.closed.Load() {
			return nil, errAlertsHeld
		}
		return next(ctx, address)
	}
}

func (g *alertGate) listen(l net.Listener) net.Listener { return gatedListener{l, g} }

type gatedListener struct {
	net.Listener
	gate *alertGate
}

// Accept implements net.Listener.
func (l gatedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || !l.gate.closed.Load() {
			return c, err
		}
		_ = c.Close()
	}
}
