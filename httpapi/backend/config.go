package backend

import (
	"context"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/plan"
	"tocsin/fsm/model"
)

// Versions reads and writes the versions of the configuration.
type Versions interface {
	// Active returns the active version, or nil if there is none yet.
	Active() *model.ConfigVersion
	// Version returns a retained version, or false if there is none with that revision.
	Version(rev uint64) (*model.ConfigVersion, bool, error)
	// History returns at most limit versions, newest first.
	History(limit int) ([]*model.ConfigVersion, error)
	// Masked returns the YAML of a version, with its secrets masked.
	Masked(*model.ConfigVersion) (string, error)
	// DifferingFile returns the path of this node's configuration file if it has a change that has
	// not been applied, and otherwise "".
	DifferingFile() string
	// ReloadFailed reports whether this node's last reload has failed.
	ReloadFailed() bool
	// MainFile returns the path of this node's main configuration file.
	MainFile() string
	// Export returns version rev with its secrets, or the active version if rev is 0, and records
	// that in the audit log. It needs a quorum unless allowStale is set.
	Export(ctx context.Context, actor model.Actor, rev uint64, allowStale bool) (*model.ConfigVersion, error)
	// Check validates a proposed version. Only its file fields need to be set.
	Check(context.Context, *model.ConfigVersion, model.ConfigSource) config.Problems
	// Apply makes v the active version, and returns its revision once this node runs it.
	// baseRev must equal the active revision, or Apply returns model.ErrConflict. If a voter cannot
	// load v, Apply returns a *config.InvalidError.
	Apply(ctx context.Context, actor model.Actor, v *model.ConfigVersion, baseRev uint64, source model.ConfigSource) (uint64, error)
}

// Planner predicts the effects of activating a version.
type Planner interface {
	// Plan evaluates a version that has passed Versions.Check against the current alerts.
	Plan(context.Context, *model.ConfigVersion) (plan.Plan, error)
	// PlanWithKnownFiles checks and plans the version, and reads only files that the running one names.
	// If the version is invalid, the error has type config.Problems.
	PlanWithKnownFiles(context.Context, *model.ConfigVersion) (plan.Plan, error)
	// Load compiles a version that has passed Versions.Check, without running it.
	Load(*model.ConfigVersion) (*config.Config, error)
	// Objections returns an error for each voter that cannot load the version.
	Objections(context.Context, *model.ConfigVersion) []config.InvalidError
}

// defaultResolveTimeout is Alertmanager's default. It applies until a configuration is loaded.
const defaultResolveTimeout = 5 * time.Minute

// ResolveTimeout returns the lifetime of an alert that is posted without an end time.
func (s *Services) ResolveTimeout() time.Duration {
	if c := s.Config(); c != nil {
		return c.ResolveTimeout
	}
	return defaultResolveTimeout
}

// Teams returns the teams of the active configuration.
func (s *Services) Teams() config.Teams {
	if c := s.Config(); c != nil {
		return c.Teams
	}
	return nil
}

// Policies returns the settings of tocsin.yml in the active configuration, by receiver.
func (s *Services) Policies() map[string]config.Policy {
	if c := s.Config(); c != nil {
		return c.Policies
	}
	return nil
}

// AlertmanagerVersion is the version of Alertmanager in go.mod. Tocsin implements that version's
// API, configuration and templates. Clients use the number to select features, and some reject
// older versions.
const AlertmanagerVersion = "0.35.1"

// Config is the part of the active configuration that the APIs need. It is immutable.
type Config struct {
	// Original returns the configuration as valid YAML, with defaults filled in and secrets masked.
	Original func() string
	// Receivers lists all receivers in the configuration's order, including unused ones.
	Receivers []Receiver
	// ResolveTimeout is the lifetime of an alert that is posted without an end time.
	ResolveTimeout time.Duration
	Teams          config.Teams
	// Policies holds the settings of tocsin.yml by receiver.
	Policies map[string]config.Policy
}

// Receiver is a receiver of the configuration. Labels always includes its name.
type Receiver struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels"`
}
