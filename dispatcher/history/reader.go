package history

import (
	"iter"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/event"
	"tocsin/fsm/model"
)

// Versions provides the configuration versions. *rollout.Manager implements it.
type Versions interface {
	// Active returns the active version, or nil.
	Active() *model.ConfigVersion
	// History returns at most limit versions, newest first.
	History(limit int) ([]*model.ConfigVersion, error)
}

// Options configures a Reader. Deliveries, Groups and Now are required.
type Options struct {
	// Deliveries returns entries of the delivery history, newest first. The first page may begin with
	// deliveries that are not replicated yet, whose Seq is 0.
	Deliveries func(model.HistoryQuery) ([]model.Delivery, error)
	// Groups returns this node's groups.
	Groups func(dispatcher.GroupFilter) []dispatcher.GroupView
	// Acks returns all acknowledgements, including ended ones.
	Acks     func() []*model.Ack
	Silences func() iter.Seq[*model.Silence]
	// Records returns the replicated records of a kind.
	Records  func(model.RecordKind) iter.Seq[model.Record]
	Versions Versions
	Changes  *event.History
	// Retention is how long the state keeps deliveries. 0 means forever.
	Retention time.Duration
	Now       func() time.Time
}

// Reader builds the history from the state of a node. It is safe for concurrent use.
type Reader struct {
	opts Options
}

// NewReader returns a Reader.
func NewReader(o Options) *Reader { return &Reader{opts: o} }

// Read returns the part of the past that q selects. It fails only if the state cannot be read.
func (r *Reader) Read(Query) (*History, error) { return &History{}, nil }
