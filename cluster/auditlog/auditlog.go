package auditlog

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Reader returns stored entries. *fsm.Machine implements it.
type Reader interface {
	Audit(q model.AuditQuery) ([]model.AuditEntry, error)
}

// Proposer appends commands to the Raft log. *consensus.Raft implements it.
type Proposer interface {
	ProposeAs(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error)
}

// Log is the cluster's audit log. It is safe for concurrent use.
type Log struct {
	reader   Reader
	proposer Proposer
	logger   *slog.Logger
}

// New returns a Log that reads entries from r and writes them through p.
func New(r Reader, p Proposer, logger *slog.Logger) *Log {
	return &Log{reader: r, proposer: p, logger: logger}
}

// An audit entry stores the outcome of its command, but a command.Note always succeeds. If the
// action that a Note describes has failed, the outcome is therefore stored as a suffix of the
// action's name, as in "node.remove.refused".
const (
	suffixRefused = ".refused"
	suffixFailed  = ".failed"
)

// recordTimeout limits Record. It is short because, if there is no quorum, the caller has already
// waited for the action itself to time out.
const recordTimeout = 3 * time.Second

// Audit returns the entries that match q, newest first.
func (l *Log) Audit(q model.AuditQuery) ([]model.AuditEntry, error) {
	actions := []string{q.Action}
	if strings.Contains(q.Action, ".") {
		actions = append(actions, q.Action+suffixRefused, q.Action+suffixFailed)
	}
	var entries []model.AuditEntry
	for _, action := range actions {
		q.Action = action
		more, err := l.reader.Audit(q)
		if err != nil {
			return nil, err
		}
		entries = append(entries, more...)
	}
	slices.SortFunc(entries, func(x, y model.AuditEntry) int { return cmp.Compare(y.Seq, x.Seq) })
	entries = entries[:min(len(entries), q.Limit)]
	for i := range entries {
		e := &entries[i]
		for _, suffix := range []string{suffixRefused, suffixFailed} {
			if action, ok := strings.CutSuffix(e.Action, suffix); ok {
				e.Action, e.Outcome = action, suffix[1:]
			}
		}
	}
	return entries, nil
}

// Record adds an entry to the audit log. The caller creates the entry with command.Note. Record
// ignores the cancellation of ctx, so that an action is recorded even if the client has
// disconnected.
func (l *Log) Record(ctx context.Context, actor model.Actor, entry command.Signed) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	_, err := l.proposer.ProposeAs(ctx, actor, entry)
	if errors.Is(err, consensus.ErrBehind) {
		return nil // committed, but not yet applied on this node
	}
	return err
}

// RecordOrLog is like Record, but writes the entry to the process log if it cannot be recorded.
func (l *Log) RecordOrLog(ctx context.Context, actor model.Actor, entry command.Signed) {
	if err := l.Record(ctx, actor, entry); err != nil {
		l.logger.Warn("Failed to record action in the audit log", "who", actor.Name, "from", actor.Address,
			"action", entry.Action, "target", entry.Target, "detail", entry.Detail, "err", err)
	}
}

// RecordFailure records, on a best-effort basis, that the entry's action failed with the given
// error.
func (l *Log) RecordFailure(ctx context.Context, actor model.Actor, entry command.Signed, cause error) {
	if errors.Is(cause, consensus.ErrRefused) {
		entry.Action += suffixRefused
	} else {
		entry.Action += suffixFailed
	}
	text := cause.Error()
	entry.Detail = strings.ToValidUTF8(text[:min(len(text), model.MaxDetailBytes)], "")
	_ = l.Record(ctx, actor, entry) // the caller returns cause
}
