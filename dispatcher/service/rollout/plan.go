package rollout

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/plan"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// planHistoryLimit is how many of a receiver's recent deliveries a plan considers to predict rate limits.
const planHistoryLimit = 1000

// AlertState reports how the running configuration treats an alert, and what it has failed to deliver.
type AlertState interface {
	Status(a *alert.Alert, now time.Time) dispatcher.AlertStatus
	Undelivered(selects func(model.DeliveryKey) bool) []dispatcher.Undelivered
}

// Acks reports when the acknowledgement of an alert expires, or the zero time if the alert is not acknowledged.
type Acks interface {
	Until(a *alert.Alert, now time.Time) time.Time
}

// Planner predicts the effect of a version before it is applied. It is safe for concurrent use.
type Planner struct {
	manager *Manager
	alerts  *alert.Store
	history *statelog.Log
	state   AlertState
	acks    Acks

	overrides dispatcher.Overrides
}

// NewPlanner returns a Planner that compares versions with the one that m runs.
func NewPlanner(
	m *Manager, alerts *alert.Store, history *statelog.Log, state AlertState, acks Acks, overrides dispatcher.Overrides,
) *Planner {
	return &Planner{manager: m, alerts: alerts, history: history, state: state, acks: acks, overrides: overrides}
}

// Plan returns what would change for this node's alerts if v became active. v must have passed [Manager.Check].
func (p *Planner) Plan(_ context.Context, v *model.ConfigVersion) (plan.Plan, error) {
	next, err := p.Load(v)
	if err != nil {
		return plan.Plan{}, err
	}
	return p.compute(next)
}

// Load compiles v, which must have passed [Manager.Check], without running it.
func (p *Planner) Load(v *model.ConfigVersion) (*config.Config, error) {
	return p.manager.opts.Candidate.load(v, p.manager.opts.Load)
}

// PlanWithKnownFiles checks v, and is otherwise like Plan. It reads only the secret files that the running version
// names, and treats any other as missing but acceptable, so that the caller cannot use it to learn about the node's
// other files. If v is invalid, the error has type config.Problems.
func (p *Planner) PlanWithKnownFiles(ctx context.Context, v *model.ConfigVersion) (plan.Plan, error) {
	known := make(map[string]bool)
	if running := p.manager.Running(); running != nil {
		for _, f := range running.Files {
			known[f.Path] = true
		}
	}
	o := p.manager.checkOptions(config.ForApply)
	o.NeedFiles = false
	o.ReplaceFile = func(_, path string) string {
		if known[path] {
			return path
		}
		return filepath.Join(os.DevNull, "missing") // it cannot exist
	}
	// The result has wrong paths and must never run, so it is not kept for the next load, as Candidate.check would do.
	next, err := config.Examine(ctx, proposedFile, v, o).Load(o)
	if err != nil {
		return plan.Plan{}, err
	}
	if problems := p.manager.checkTeamTokens(v); len(problems) > 0 {
		return plan.Plan{}, problems
	}
	return p.compute(next)
}

func (p *Planner) compute(next *config.Config) (plan.Plan, error) {
	opts, running := &p.manager.opts, p.manager.Running()
	view := opts.Machine.View()
	now := opts.Cluster.Now()
	effects, err := plan.Compute(plan.Input{
		Old:      running,
		New:      next,
		Alerts:   p.alerts.All(),
		Silenced: func(a *alert.Alert, _ time.Time) bool { return len(p.state.Status(a, now).SilencedBy) > 0 },
		Acked:    func(a *alert.Alert, at time.Time) bool { return !p.acks.Until(a, at).IsZero() },
		Sent:     p.recentlySent,
		Entries:  view.Entries(),
		History:  p.history,
		Now:      now,

		Undelivered: p.state.Undelivered(func(model.DeliveryKey) bool { return true }),
		Overrides:   p.overrides.Of,
		Secret:      view.FingerprintSecret(),
	})
	if err != nil {
		return plan.Plan{}, err
	}
	effects.Warnings = append(p.manager.accessEffects(running, next), effects.Warnings...)
	return effects, nil
}

// Objections returns an error for each other voter that cannot load v; see [Manager.Objections].
func (p *Planner) Objections(ctx context.Context, v *model.ConfigVersion) []config.InvalidError {
	return p.manager.Objections(ctx, v)
}

func (p *Planner) recentlySent(receiver string) []model.Delivery {
	sent, err := p.manager.opts.Machine.History(model.HistoryQuery{Receiver: receiver, Outcome: model.OutcomeSent, Limit: planHistoryLimit})
	if err != nil {
		p.manager.log.Error("Failed to read the delivery history; the plan ignores rate limits", "err", err)
	}
	return sent
}
