package install

import (
	"context"
	"errors"
	"fmt"
)

// Step is an idempotent change to a machine. Its String method describes the change in the
// imperative, such as "enable tocsin.service".
type Step interface {
	fmt.Stringer
	// Done reports whether the machine is already in the desired state. It changes nothing.
	Done(context.Context, *Machine) (bool, error)
	// Do makes the change and returns a function that reverts it, or nil if there is none. If Do
	// fails midway, it may return both that function and an error.
	Do(context.Context, *Machine) (undo func(context.Context) error, err error)
}

// UndoFunc reverts a step.
type UndoFunc = func(context.Context) error

// Action is a Step that is made of functions.
type Action struct {
	Description string
	// IsDone is nil for a step that always runs.
	IsDone func(context.Context, *Machine) (bool, error)
	Apply  func(context.Context, *Machine) (UndoFunc, error)
}

func (a Action) String() string { return a.Description }

// Done implements Step.
func (a Action) Done(ctx context.Context, m *Machine) (bool, error) {
	if a.IsDone == nil {
		return false, nil
	}
	return a.IsDone(ctx, m)
}

// Do implements Step.
func (a Action) Do(ctx context.Context, m *Machine) (UndoFunc, error) { return a.Apply(ctx, m) }

// Outcome is the result of a step.
type Outcome string

// The outcomes of steps.
const (
	Unchanged      Outcome = "unchanged"
	Pending        Outcome = "to do"
	Applied        Outcome = "done"
	Failed         Outcome = "FAILED"
	RolledBack     Outcome = "rolled back"
	Kept           Outcome = "kept"
	RollbackFailed Outcome = "ROLLBACK FAILED"
)

// errKept means that a rollback deliberately left something in place.
var errKept = errors.New("it may contain data")

// ReportFunc receives the outcome of each step.
type ReportFunc func(s Step, o Outcome, err error)

// DryRun reports each step as Unchanged or Pending without running it.
func DryRun(ctx context.Context, m *Machine, steps []Step, report ReportFunc) error {
	for _, s := range steps {
		done, err := s.Done(ctx, m)
		switch {
		case err != nil:
			return fmt.Errorf("check step %q: %w", s, err)
		case done:
			report(s, Unchanged, nil)
		default:
			report(s, Pending, nil)
			recordChange(m, s)
		}
	}
	return nil
}

// Run runs the steps in order. If a step fails, Run rolls back the changes made so far, in reverse
// order.
func Run(ctx context.Context, m *Machine, steps []Step, report ReportFunc) error {
	var applied []appliedStep
	for _, s := range steps {
		undo, err := applyStep(ctx, m, s, report)
		if undo != nil {
			applied = append(applied, appliedStep{s, undo})
		}
		if err != nil {
			report(s, Failed, err)
			return errors.Join(fmt.Errorf("%s: %w", s, err), rollBack(context.WithoutCancel(ctx), m, applied, report))
		}
	}
	return nil
}

// appliedStep is a step that can be rolled back.
type appliedStep struct {
	step Step
	undo func(context.Context) error
}

func applyStep(ctx context.Context, m *Machine, s Step, report ReportFunc) (func(context.Context) error, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	done, err := s.Done(ctx, m)
	if err != nil {
		return nil, err
	}
	if done {
		report(s, Unchanged, nil)
		return nil, nil
	}
	undo, err := s.Do(ctx, m)
	if err == nil {
		recordChange(m, s)
		report(s, Applied, nil)
	}
	return undo, err
}

// recordChange records which file s changes, if any, so that restartStep knows whether the service
// needs a restart.
func recordChange(m *Machine, s Step) {
	if f, ok := s.(fileStep); ok {
		m.markChanged(f.file.Path)
	}
}

// rollBack undoes the applied steps in reverse order. It continues after errors.
func rollBack(ctx context.Context, m *Machine, applied []appliedStep, report ReportFunc) error {
	var errs []error
	for i := len(applied) - 1; i >= 0; i-- {
		outcome := RolledBack
		err := applied[i].undo(ctx)
		switch {
		case errors.Is(err, errKept):
			outcome = Kept
		case err != nil:
			outcome = RollbackFailed
			errs = append(errs, fmt.Errorf("roll back step %q: %w", applied[i].step, err))
		}
		report(applied[i].step, outcome, err)
	}
	for _, f := range m.afterRollback {
		errs = append(errs, f(ctx))
	}
	return errors.Join(errs...)
}

// stepGroup runs several steps and reports them as one.
type stepGroup struct {
	description string
	steps       []Step
}

func (g stepGroup) String() string { return g.description }

// Done implements Step.
func (g stepGroup) Done(ctx context.Context, m *Machine) (bool, error) {
	for _, s := range g.steps {
		if done, err := s.Done(ctx, m); !done || err != nil {
			return false, err
		}
	}
	return true, nil
}

// Do implements Step.
func (g stepGroup) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	var applied []appliedStep
	undo := func(ctx context.Context) error {
		var errs []error
		for i := len(applied) - 1; i >= 0; i-- {
			errs = append(errs, applied[i].undo(ctx))
		}
		return errors.Join(errs...)
	}
	for _, s := range g.steps {
		u, err := applyStep(ctx, m, s, func(Step, Outcome, error) {})
		if u != nil {
			applied = append(applied, appliedStep{s, u})
		}
		if err != nil {
			return undo, err
		}
	}
	return undo, nil
}
