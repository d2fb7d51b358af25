package snapshot

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Proposer writes to the Raft log. Both methods fail if the request in ctx is no longer authorized.
type Proposer interface {
	// Propose applies cmds with an audit entry each, and returns once this node has applied them.
	Propose(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error)
	// CatchUp waits until this node's state includes every acknowledged write.
	CatchUp(ctx context.Context) error
}

// Log appends commands to the Raft log as they are, without adding audit entries.
type Log interface {
	Propose(ctx context.Context, cmds ...command.Command) ([]command.Result, error)
	AnnounceCommit(ctx context.Context)
}

// Node identifies this node and provides the cluster's wall-clock time.
type Node interface {
	ID() model.NodeID
	Name() string
	Now() time.Time
}

// Configs checks and loads the configuration in a backup.
type Configs interface {
	// CheckOnAllVoters returns an error if any reachable voter cannot load v, or if a version from
	// source may not change the access block as v does.
	CheckOnAllVoters(ctx context.Context, v *model.ConfigVersion, source model.ConfigSource) error
	// Warnings describes the parts of v that cannot work.
	Warnings(v *model.ConfigVersion) []string
	// AccessChange describes how the access block of v differs from the active one, if it does.
	AccessChange(ctx context.Context, v *model.ConfigVersion) (string, error)
	// KeepShifts returns the commands that leave the current shifts with their members under v.
	KeepShifts(v *model.ConfigVersion) []command.Command
	// WaitLoaded waits until this node runs version rev or a newer one.
	WaitLoaded(ctx context.Context, rev uint64) error
}

// Options configures a [Service]. Registerer is optional; all other fields are required.
type Options struct {
	// DataDir holds uploads during a restore, and is the base of a relative backup directory.
	DataDir string
	// Version is the Tocsin release that is recorded in each backup.
	Version string

	Machine  *fsm.Machine
	Proposer Proposer
	Log      Log
	Node     Node
	Configs  Configs

	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service saves and restores backups. It is safe for concurrent use.
type Service struct {
	opts    Options
	metrics metrics
	// lastSuccess is the Unix time of the last scheduled backup, or 0.
	lastSuccess atomic.Int64

	mu   sync.Mutex
	last model.LastBackup // guarded by mu
	// failedDir is the schedule's directory at the time of last.Error. It is guarded by mu.
	failedDir string
	// dirChecks keeps a hung disk from collecting goroutines.
	dirChecks singleflight.Group
}

// New returns a Service, and removes any upload that a crash has left in the data directory.
func New(o Options) *Service {
	removeUploads(o.DataDir, o.Logger)
	return &Service{opts: o, metrics: newMetrics(o.Registerer)}
}
