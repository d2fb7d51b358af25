package history

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// Versions provides the configuration versions. *rollout.Manager implements it.
type Versions interface {
	// Active returns the active version, or nil.
	Active() *model.ConfigVersion
	// Version returns a version, and whether it is retained.
	Version(rev uint64) (*model.ConfigVersion, bool, error)
	// History returns at most limit versions, newest first.
	History(limit int) ([]*model.ConfigVersion, error)
}

// Options configures a Reader. Deliveries, Groups and Now are required.
type Options struct {
	// Deliveries returns entries of the delivery history, newest first. The first page may begin with
	// deliveries that are not replicated yet, whose Seq is 0.
	Deliveries func(model.HistoryQuery) ([]model.Delivery, error)
	// LastSeq returns the Seq of the newest delivery that was ever stored, even if it has been deleted.
	LastSeq func() uint64
	// Groups returns this node's groups.
	Groups func(dispatcher.GroupFilter) []dispatcher.GroupView
	// Acks returns all acknowledgements, including ended ones.
	Acks     func() []*model.Ack
	Silences func() iter.Seq[*model.Silence]
	// Notes returns all notes, oldest first.
	Notes func() []*model.Note
	// Records returns the replicated records of a kind.
	Records  func(model.RecordKind) iter.Seq[model.Record]
	Versions Versions
	Changes  *statelog.Log
	// Overrides returns the overrides of a rotation, including ended ones.
	Overrides func(rotation string) []*model.Override
	// Retention is how long the state keeps deliveries. 0 means forever.
	Retention time.Duration
	Now       func() time.Time
}

// Reader builds the history from the state of a node. It is safe for concurrent use.
//
// Decoding five days of deliveries takes far longer than building the model. So a Reader keeps them
// in memory from its first use on, and afterwards reads only the new ones.
type Reader struct {
	opts Options
	// started is the time from which the retention is known to be opts.Retention.
	started model.Millis

	mu sync.Mutex // guards the fields below
	// deliveries is sorted by Seq.
	deliveries deliveryCache
	// newest is the last entry that was read, even if it is not in deliveries.
	newest model.Delivery
	// versions was read while active was the active version.
	versions []Version
	active   *model.ConfigVersion
}

// NewReader returns a Reader.
func NewReader(o Options) *Reader { return &Reader{opts: o, started: model.MillisOf(o.Now())} }

// Read returns the part of the past that q selects. It fails only if the state cannot be read.
func (r *Reader) Read(q Query) (*History, error) {
	src := Sources{Now: r.opts.Now(), Groups: r.opts.Groups(dispatcher.GroupFilter{Resolved: true}), Changes: r.opts.Changes.All()}
	if err := r.readStored(&src); err != nil {
		return nil, fmt.Errorf("read the history: %w", err)
	}
	if r.opts.Acks != nil {
		src.Acks = r.opts.Acks()
	}
	if r.opts.Notes != nil {
		src.Notes = r.opts.Notes()
	}
	if r.opts.Silences != nil {
		src.Silences = slices.Collect(r.opts.Silences())
	}
	if r.opts.Records != nil {
		for record := range r.opts.Records(model.RecordQuorumLoss) {
			if loss, err := model.QuorumLossOf(record); err == nil {
				src.QuorumLosses = append(src.QuorumLosses, loss)
			}
		}
	}
	return Build(&src, q), nil
}

// readStored fills in the sources that come from the state file.
func (r *Reader) readStored(src *Sources) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	unmerged, err := r.readDeliveries()
	if err != nil {
		return err
	}
	var cutoff model.Millis
	if r.opts.Retention > 0 {
		cutoff = model.MillisOf(src.Now.Add(-r.opts.Retention))
	}
	r.deliveries.trim(cutoff)
	src.Deliveries = append(slices.Clip(r.deliveries.all), unmerged...)
	src.CompleteFrom = model.AtMillis(max(cutoff, r.deliveries.droppedUntil)).Time
	err = r.readVersions()
	src.Versions = r.versions
	return err
}

// The first page is short, because few deliveries are new at most reads.
const (
	firstPage = 64
	fullPage  = 5000
)

// readDeliveries adds the new stored deliveries to r.deliveries, and returns the unmerged ones. If
// the stored history does not continue from r.newest, as after a restore, it replaces r.deliveries.
func (r *Reader) readDeliveries() (unmerged []*model.Delivery, _ error) {
	wasUsed := r.opts.LastSeq != nil && r.opts.LastSeq() > 0 // read first, so that a new entry is not taken for a deleted one
	s := scan{known: &r.newest, retries: make(map[retriesID]bool)}
	for q := (model.HistoryQuery{Limit: firstPage, Complete: true}); ; {
		page, err := r.opts.Deliveries(q)
		if err != nil {
			return nil, err
		}
		if len(page) == firstPage && q.Limit == firstPage && page[firstPage-1].Seq == 0 {
			q.Limit = fullPage // only the first page has unmerged deliveries
			continue
		}
		s.addPage(page)
		if s.joined || len(page) < q.Limit || s.added.isFull() {
			break
		}
		before := cmp.Or(page[len(page)-1].Seq, math.MaxUint64)
		if before == q.Before {
			break
		}
		q.Before, q.Limit = before, fullPage
	}
	if !s.joined {
		r.deliveries, r.newest = deliveryCache{droppedUntil: s.deletedUntil(r.started, wasUsed)}, model.Delivery{}
	}
	if s.stored > 0 {
		r.newest = s.newest
	}
	r.deliveries.dropRetries(s.retries)
	for _, d := range slices.Backward(s.added.all) {
		r.deliveries.add(d)
	}
	slices.Reverse(s.unmerged)
	return s.unmerged, nil
}

// isRoutine reports whether the model has no use for d, because it is a ping, or a refresh of
// forwarded alerts that does not describe them.
func isRoutine(d *model.Delivery) bool {
	return model.IsHiddenGroup(d.Key.Group) || isRefresh(d) && d.Subject == nil
}

func isRefresh(d *model.Delivery) bool {
	return d.Reason == model.ReasonRepeat && d.Outcome == model.OutcomeSent && notify.IsForward(d.Key.Integration)
}

// maxVersions is more than the state retains.
const maxVersions = 1000

// readVersions updates r.versions if the active version has changed.
func (r *Reader) readVersions() error {
	if r.opts.Versions == nil {
		return nil
	}
	active := r.opts.Versions.Active()
	if active == r.active {
		return nil
	}
	all, err := r.opts.Versions.History(maxVersions)
	if err != nil {
		return err
	}
	r.versions, r.active = nil, active
	for _, v := range slices.Backward(all) {
		r.versions = append(r.versions, Version{
			Rev: v.Rev, At: v.Stamp.Time(), Author: v.Author, Comment: v.Comment, Rotations: config.Rotations(v.Tocsin), Routes: r.lazyRoutes(v.Rev),
		})
	}
	return nil
}

// lazyRoutes returns the function for Version.Routes. Few versions are ever needed, and compiling is slow.
func (r *Reader) lazyRoutes(rev uint64) func() (*route.Tree, error) {
	return sync.OnceValues(func() (*route.Tree, error) {
		v, retained, err := r.opts.Versions.Version(rev)
		if err != nil || !retained {
			return nil, err
		}
		return config.Routes(v)
	})
}
