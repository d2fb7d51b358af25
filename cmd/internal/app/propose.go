package app

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/offline"
	"tocsin/cluster/pki"
	"tocsin/dispatcher/silence"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/answer"
)

// propose has the cluster make changes in the name of the caller in ctx: each has a row in the
// audit, unless the program acts by itself.
func (n *Node) propose(ctx context.Context, cmds ...command.Command) ([]command.Result, error) {
	if err := n.join.refuseWrites(); err != nil && access.Actor(ctx).Name != "" {
		return nil, err
	}
	if err := n.reauthorize(ctx); err != nil {
		return nil, err
	}
	for _, c := range cmds {
		_, target, _ := command.Describe(c)
		n.cluster.Offline.Writes.Settle(ctx, target)
	}
	return n.cluster.Raft.ProposeAs(ctx, access.Actor(ctx), cmds...)
}

// reauthorize checks the request of ctx against the leader's tokens and access policy, so that a
// node that is behind does not accept a revoked token. It usually costs one request to the leader
// and no log entry. Errors: *access.Refusal, *answer.Refusal, *cluster.NoQuorumError.
func (n *Node) reauthorize(ctx context.Context) error {
	if !access.Revocable(ctx) {
		return nil
	}
	if !n.cluster.Raft.InStep(ctx) {
		err := n.cluster.Raft.CatchUp(ctx)
		if errors.Is(err, cluster.ErrLagging) { // the cluster has a quorum, so this is no emergency
			return &answer.Refusal{Why: "nothing was written: this node is behind the cluster; retry, or use another node", Cause: cluster.ErrLagging}
		}
		if err != nil {
			return err
		}
	}
	return access.Reauthorize(ctx)
}

// authorizeWaiting returns the check for changes that were made without a quorum.
func (n *Node) authorizeWaiting() func(model.Actor, model.Millis) error {
	keys := access.NewKeys(access.KeysOptions{Records: func() access.Records { return n.machine.View() }, Now: n.opts.Now})
	return func(who model.Actor, made model.Millis) error {
		return keys.AuthorizeActor(who, made.Time(), access.Operator)
	}
}

// catchUp waits until this node's state includes every acknowledged write, and then checks
// that this state still permits the request of ctx. The error is an *answer.Refusal or an
// *access.Refusal.
func (n *Node) catchUp(ctx context.Context) error {
	if err := n.cluster.Raft.CatchUp(ctx); err != nil {
		return refused(err)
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
func (n *Node) keys() *access.Keys {
	return access.NewKeys(access.KeysOptions{
		Records: n.join.accessRecords,
		Writer:  records{propose: n.propose},
		Now:     n.cluster.Now,
		Logger:  n.opts.Logger,
	})
}

// records changes the replicated records for the API.
type records struct {
	propose func(context.Context, ...command.Command) ([]command.Result, error)
	// alone takes an acknowledgement that is made or ended without a quorum; nil: none is.
	alone func(context.Context, command.Signed) error
}

// PutRecord creates a record, or changes the one that it was read from.
func (r records) PutRecord(ctx context.Context, rec model.Record, words access.Words) error {
	return r.do(ctx, rec, words, command.PutRecord{Record: rec.Kind, Name: rec.Name, BaseRev: rec.Rev, Body: rec.Body})
}

// DropRecord drops the record that was read.
func (r records) DropRecord(ctx context.Context, rec model.Record, words access.Words) error {
	return r.do(ctx, rec, words, command.DropRecord{Record: rec.Kind, Name: rec.Name, BaseRev: rec.Rev})
}

func (r records) do(ctx context.Context, rec model.Record, words access.Words, c command.Command) error {
	signed := command.As(c, words.Action, rec.Name, words.Detail)
	results, err := r.propose(ctx, signed)
	if none := (*cluster.NoQuorumError)(nil); rec.Kind == model.RecordAck && r.alone != nil && errors.As(err, &none) {
		return refused(r.alone(ctx, signed))
	}
	if err != nil {
		return refused(err)
	}
	return resultError(results[0])
}

// errConflict is a write that lost against another one.
var errConflict = answer.ErrConflict

// resultError is what the state machine said of a command, as the API says it.
func resultError(r command.Result) error {
	switch r.Code {
	case command.CodeOK:
		return nil
	case command.CodeConflict:
		return detailed(answer.ErrConflict, r.Detail)
	case command.CodeNotFound:
		return detailed(answer.ErrNotFound, r.Detail)
	case command.CodeLimit:
		return detailed(answer.ErrLimit, r.Detail)
	default:
		return detailed(answer.ErrInvalid, r.Detail)
	}
}

// detailed is a reason with the state machine's own words for it, if it has any.
func detailed(reason error, detail string) error {
	return &answer.Denied{Reason: reason, Text: detail}
}

// refused is a cluster's error of a write as the API says it: without a quorum
// nothing was written, and the client learns when to retry.
func refused(err error) error {
	if err == nil {
		return nil
	}
	var none *cluster.NoQuorumError
	switch {
	case errors.As(err, &none) && none.Outside:
		return &answer.Refusal{
			Why:        "nothing was written: this node is in no cluster, which silences and the configuration need; alerts are still taken and notified",
			RetryAfter: none.RetryAfter, Cause: err,
		}
	case errors.As(err, &none) && none.DiskFailed:
		return &answer.Refusal{Why: "nothing was written: this node's disk has failed; use another node", RetryAfter: none.RetryAfter, Cause: err}
	case errors.As(err, &none):
		leader := none.LeaderAPI
		if leader == "" {
			leader = string(none.Leader)
		}
		return &answer.Refusal{Leader: leader, RetryAfter: none.RetryAfter, Cause: err}
	case errors.Is(err, cluster.ErrOutcomeUnknown), errors.Is(err, cluster.ErrBehind), errors.Is(err, context.DeadlineExceeded):
		return &answer.Refusal{Unknown: true, Cause: err}
	case errors.Is(err, cluster.ErrBusy):
		return &answer.Refusal{Why: "too many writes are waiting on this node: try again", Cause: err}
	case errors.Is(err, cluster.ErrClosed):
		return &answer.Refusal{Why: "this node is stopping: ask another one", Cause: err}
	case errors.Is(err, cluster.ErrStorage):
		return &answer.Refusal{Why: "this node's disk failed, so it takes no part in the cluster for now: ask another one", Cause: err}
	case errors.Is(err, cluster.ErrUnknownPeer):
		return detailed(answer.ErrNotFound, "there is no such node in the cluster; `tocsin raft list-peers` shows the IDs and names of those that there are")
	}
	for _, d := range denials {
		if slices.ContainsFunc(d.errs, func(e error) bool { return errors.Is(err, e) }) {
			return detailed(d.reason, err.Error())
		}
	}
	return err
}

// denials are the cluster's errors that say themselves what is wrong.
var denials = []struct {
	reason error
	errs   []error
}{
	{answer.ErrConflict, []error{cluster.ErrKeysChanging}},
	{answer.ErrLimit, []error{cluster.ErrTooManyTokens, cluster.ErrTooManyAdmitted, offline.ErrTooManyWrites}},
	{answer.ErrInvalid, []error{
		offline.ErrRejected, offline.ErrNoMember,
		cluster.ErrTooLarge, cluster.ErrRefused, cluster.ErrAmbiguous, cluster.ErrTooNew, cluster.ErrNotMember, cluster.ErrAutopilot,
		cluster.ErrOwnCertificates, cluster.ErrKeyKind, cluster.ErrRequirement, cluster.ErrAdmitAddress, cluster.ErrAdmitPolicy, cluster.ErrClusterInSight,
		cluster.ErrJoinSelf, cluster.ErrClusteringOff, cluster.ErrIsMemberOf, cluster.ErrWasRemoved, pki.ErrNotToken, pki.ErrNewerToken, pki.ErrMistyped,
	}},
}

// newToken names a proposal.
func newToken() model.Token {
	var t model.Token
	rand.Read(t[:]) // never fails
	return t
}

// seedToken names the proposal of a cluster's first configuration.
func seedToken(id model.ClusterID) model.Token {
	sum := sha256.Sum256([]byte("first configuration of " + id))
	return model.Token(sum[:16])
}
