package app

import (
	"context"
	"errors"
	"slices"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/plan"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
	"tocsin/httpapi/apitypes"
)

// versions are the versions of the configuration for the API.
type versions struct {
	machine *fsm.Machine
	configs *configs
	load    config.Options
}

// proposedName stands for the file's name in the problems of a version that
// came without one.
const proposedName = config.MainFile

// Active is the version in force; before the first the file that this node runs, nil if
// it runs none.
func (v *versions) Active() *model.ConfigVersion {
	if active := v.machine.View().Config(); active != nil {
		return active
	}
	return v.configs.own.Load()
}

// Version finds any version that is kept.
func (v *versions) Version(rev uint64) (*model.ConfigVersion, bool, error) {
	all, err := v.machine.ConfigHistory(0)
	if err != nil {
		return nil, false, err
	}
	i := slices.IndexFunc(all, func(c *model.ConfigVersion) bool { return c.Rev == rev })
	if i < 0 {
		return nil, false, nil
	}
	return all[i], true, nil
}

// History is at most limit versions, newest first.
func (v *versions) History(limit int) ([]*model.ConfigVersion, error) {
	return v.machine.ConfigHistory(limit)
}

// DifferingFile is this node's configuration file, if it can be read and says
// something else than the active version.
func (v *versions) DifferingFile() string {
	if f := v.configs.lookAtFile(); f.Differs {
		return f.Path
	}
	return ""
}

// Masked is a version's YAML with its secrets masked.
func (v *versions) Masked(c *model.ConfigVersion) (string, error) {
	if running := v.configs.running.Load(); running != nil && running.Rev == c.Rev {
		return running.Masked(), nil
	}
	loaded, err := config.Load(c, v.load)
	if err != nil {
		return "", err
	}
	return loaded.Masked(), nil
}

// Check finds what is wrong with a version of which only texts are set.
func (v *versions) Check(ctx context.Context, c *model.ConfigVersion) config.Problems {
	return config.CheckVersionContext(ctx, proposedName, c, withFiles(v.load))
}

// Apply makes c the active version and returns its number once this node runs
// it.
func (v *versions) Apply(ctx context.Context, c *model.ConfigVersion, baseRev uint64) (uint64, error) {
	if problems := v.Check(ctx, c); len(problems) > 0 {
		return 0, &config.InvalidError{Problems: problems}
	}
	if active := v.machine.View().Config(); active != nil && active.Rev == baseRev {
		c.Follow(active)
	}
	rev, err := v.configs.put(ctx, command.PutConfig{BaseRev: baseRev, Token: newToken(), Version: *c})
	if errors.Is(err, model.ErrConflict) {
		return 0, model.Errorf(model.ErrConflict, "the configuration was changed meanwhile")
	}
	var invalid *config.InvalidError
	if errors.As(err, &invalid) {
		return 0, invalid
	}
	if err != nil {
		return 0, err
	}
	return rev, v.configs.waitLoaded(ctx, rev)
}

// planner says what another configuration would change.
type planner struct{ node *Node }

// Plan looks at the alerts, silences and ledger of this node at this moment.
func (p *planner) Plan(_ context.Context, v *model.ConfigVersion) (plan.Plan, error) {
	load := p.node.load
	load.Metrics = nil
	next, err := config.Load(v, load)
	if err != nil {
		return plan.Plan{}, err
	}
	view := p.node.machine.View()
	return plan.Of(plan.Input{
		Old: p.node.configs.running.Load(), New: next,
		Alerts: p.node.alerts.All(),
		Silenced: func(a *alert.Alert, _ time.Time) bool {
			return len(p.node.dispatch.Status(a, p.node.cluster.Now()).SilencedBy) > 0
		},
		Acked: func(a *alert.Alert, at time.Time) bool { return !p.node.acks.Until(a, at).IsZero() },
		Sent: func(receiver string) []model.Delivery {
			rows, err := p.node.machine.History(model.HistoryQuery{Receiver: receiver, Outcome: model.OutcomeSent, Limit: apitypes.MaxLimit})
			if err != nil {
				p.node.opts.Logger.Error("the history cannot be read: the plan says nothing of limits", "err", err)
			}
			return rows
		},
		Entry: view.Entry, Entries: view.Entries(),
		Now: p.node.cluster.Now(),
	})
}

// Objections asks the other voters whether they can load a version.
func (p *planner) Objections(ctx context.Context, v *model.ConfigVersion) []config.InvalidError {
	var out []config.InvalidError
	for _, o := range p.node.cluster.AskVoters(ctx, wire.Encode(v)) {
		out = append(out, invalidOf(o))
	}
	return out
}
