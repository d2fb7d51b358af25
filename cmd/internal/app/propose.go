package app

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/dispatcher/silence"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// propose applies cmds through the cluster on behalf of actor. Each command gets an audit entry,
// unless actor is zero, which stands for Tocsin itself. If ctx belongs to an HTTP request, propose
// first checks that the request is still authorized.
func (n *Node) propose(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error) {
	if err := n.join.refuseWrites(); err != nil && actor.Name != "" {
		return nil, err
	}
	if err := n.reauthorize(ctx); err != nil {
		return nil, err
	}
	for _, c := range cmds {
		_, target, _ := command.Describe(c)
		n.cluster.Offline.Writes.Settle(ctx, target)
	}
	return n.cluster.Raft.ProposeAs(ctx, actor, cmds...)
}

// proposer is the Proposer that the services write through.
type proposer struct{ n *Node }

func (p proposer) Propose(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error) {
	return p.n.propose(ctx, actor, cmds...)
}

func (p proposer) CatchUp(ctx context.Context) error { return p.n.catchUp(ctx) }

// reauthorize checks the request of ctx against the leader's tokens and access policy, so that a
// node that is behind does not accept a revoked token. It usually costs one request to the leader
// and no log entry. Errors: *model.Error, *model.Error, *consensus.NoQuorumError.
func (n *Node) reauthorize(ctx context.Context) error {
	if !access.Revocable(ctx) {
		return nil
	}
	if !n.cluster.Raft.InStep(ctx) {
		err := n.cluster.Raft.CatchUp(ctx)
		if errors.Is(err, consensus.ErrLagging) { // the cluster has a quorum, so this is no emergency
			return &model.Error{Kind: model.ErrUnavailable, Message: "nothing was written: this node is behind the cluster; retry, or use another node", Cause: consensus.ErrLagging}
		}
		if err != nil {
			return err
		}
	}
	return access.Reauthorize(ctx)
}

// authorizeWaiting returns the check for changes that were made without a quorum.
func (n *Node) authorizeWaiting() func(model.Actor, model.Millis) error {
	keys := access.NewStore(access.StoreOptions{Records: func() access.Records { return n.machine.View() }, Now: n.opts.Now})
	return func(who model.Actor, made model.Millis) error {
		return keys.AuthorizeActor(who, made.Time(), access.Operator)
	}
}

// catchUp waits until this node's state includes every acknowledged write, and then checks
// that this state still permits the request of ctx. The error is a *model.Error or an
// *model.Error.
func (n *Node) catchUp(ctx context.Context) error {
	if err := n.cluster.Raft.CatchUp(ctx); err != nil {
		return err
	}
	return access.Reauthorize(ctx)
}

// audit is what people changed, for the API.
type audit struct{ machine *fsm.Machine }

// What was tried by other means than a command, and failed, has these behind its action
// in the state, because a row's outcome is that of its command there.
const (
	suffixRefused = ".refused"
	suffixFailed  = ".failed"
)

// Audit are rows, newest first.
func (a audit) Audit(q model.AuditQuery) ([]model.AuditRow, error) {
	actions := []string{q.Action}
	if strings.Contains(q.Action, ".") {
		actions = append(actions, q.Action+suffixRefused, q.Action+suffixFailed)
	}
	var rows []model.AuditRow
	for _, action := range actions {
		q.Action = action
		more, err := a.machine.Audit(q)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	slices.SortFunc(rows, func(x, y model.AuditRow) int { return cmp.Compare(y.Seq, x.Seq) })
	rows = rows[:min(len(rows), q.Limit)]
	for i := range rows {
		r := &rows[i]
		for _, suffix := range []string{suffixRefused, suffixFailed} {
			if action, ok := strings.CutSuffix(r.Action, suffix); ok {
				r.Action, r.Outcome = action, suffix[1:]
			}
		}
	}
	return rows, nil
}

// described is the command with what the audit has to say of its silence.
func described(c command.PutSilence) command.Command {
	action, target, _ := command.Describe(c)
	return command.As(c, action, target, silenceText(&c.Silence))
}

func silenceText(s *model.Silence) string {
	sets := make([]string, 0, len(s.MatcherSets))
	for _, set := range s.MatcherSets {
		var matchers []string
		for _, m := range set {
			matchers = append(matchers, m.String())
		}
		sets = append(sets, "{"+strings.Join(matchers, ", ")+"}")
	}
	text := strings.Join(sets, " or ") + " until " + s.EndsAt.Time().Format(time.RFC3339)
	if rule := silence.RuleText(s); rule != "" {
		text += " (" + rule + ")"
	}
	if s.CreatedBy != "" {
		text += ", created by " + s.CreatedBy
	}
	if s.Comment != "" {
		text += ": " + s.Comment
	}
	return text
}

// keys are the cluster's API tokens.
func (n *Node) keys() *access.Store {
	return access.NewStore(access.StoreOptions{
		Records: n.join.accessRecords,
		Writer:  records{propose: n.propose},
		Now:     n.cluster.Now,
		Logger:  n.opts.Logger,
	})
}

// records changes the replicated records for the API.
type records struct {
	propose func(context.Context, model.Actor, ...command.Command) ([]command.Result, error)
	// alone takes an acknowledgement that is made or ended without a quorum; nil: none is.
	alone func(context.Context, command.Signed) error
}

// PutRecord creates a record, or changes the one that it was read from.
func (r records) PutRecord(ctx context.Context, actor model.Actor, rec model.Record, note model.AuditNote) error {
	return r.do(ctx, actor, rec, note, command.PutRecord{Record: rec.Kind, Name: rec.Name, BaseRev: rec.Rev, Body: rec.Body})
}

// DropRecord drops the record that was read.
func (r records) DropRecord(ctx context.Context, actor model.Actor, rec model.Record, note model.AuditNote) error {
	return r.do(ctx, actor, rec, note, command.DropRecord{Record: rec.Kind, Name: rec.Name, BaseRev: rec.Rev})
}

func (r records) do(ctx context.Context, actor model.Actor, rec model.Record, note model.AuditNote, c command.Command) error {
	signed := command.As(c, note.Action, rec.Name, note.Detail)
	results, err := r.propose(ctx, actor, signed)
	if none := (*consensus.NoQuorumError)(nil); rec.Kind == model.RecordAck && r.alone != nil && errors.As(err, &none) {
		return r.alone(ctx, signed)
	}
	if err != nil {
		return err
	}
	return results[0].Err()
}

// newToken names a proposal.
func newToken() model.Token {
	var t model.Token
	rand.Read(t[:]) // never fails
	return t
}
