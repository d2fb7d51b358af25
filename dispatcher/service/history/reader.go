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
	Silences Silences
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
	follower   *model.Follower[model.Delivery]
	// versions was read while active was the active version.
	versions []Version
	active   *model.ConfigVersion
}

// NewReader returns a Reader.
func NewReader(o Options) *Reader {
	return &Reader{opts: o, started: model.MillisOf(o.Now()), follower: model.FollowHistory(o.Deliveries)}
}

// Read returns the part of the past that q selects. It fails only if the state cannot be read.
func (r *Reader) Read(q Query) (*History, error) {
	src, err := r.sources()
	if err != nil {
		return nil, err
	}
	if q.Group != "" {
		return r.assembleGroups(src, r.findGroup(src, q.Group)).history(q), nil
	}
	src.Groups = r.opts.Groups(dispatcher.GroupFilter{Resolved: true})
	src.Changes = r.opts.Changes.All()
	return Build(src, q), nil
}

// Silences returns the silences that the history reads.
func (r *Reader) Silences() Silences { return cmp.Or[Silences](r.opts.Silences, noSilences{}) }

// sources returns the sources, except for the node's groups and changes.
func (r *Reader) sources() (*Sources, error) {
	src := &Sources{Now: r.opts.Now(), Silences: r.opts.Silences}
	if err := r.readStored(src); err != nil {
		return nil, fmt.Errorf("read the history: %w", err)
	}
	if r.opts.Acks != nil {
		src.Acks = r.opts.Acks()
	}
	if r.opts.Notes != nil {
		src.Notes = r.opts.Notes()
	}
	if r.opts.Records != nil {
		for record := range r.opts.Records(model.RecordQuorumLoss) {
			if loss, err := model.QuorumLossOf(record); err == nil {
				src.QuorumLosses = append(src.QuorumLosses, loss)
			}
		}
	}
	return src, nil
}

// readStored fills in the sources that come from the state file.
func (r *Reader) readStored(src *Sources) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	// These are read first, so that none is missed while it is being merged.
	unmerged, err := r.opts.Deliveries(model.HistoryQuery{After: math.MaxUint64, Limit: maxUnmerged, Complete: true})
	if err := cmp.Or(err, r.readDeliveries()); err != nil {
		return err
	}
	var cutoff model.Millis
	if r.opts.Retention > 0 {
		cutoff = model.MillisOf(src.Now.Add(-r.opts.Retention))
	}
	r.deliveries.trim(cutoff)
	src.Deliveries = slices.Clip(r.deliveries.all)
	for i := range slices.Backward(unmerged) {
		if d := &unmerged[i]; d.Seq == 0 && !isRoutine(d) {
			src.Deliveries = append(src.Deliveries, d)
		}
	}
	src.CompleteFrom = model.AtMillis(max(cutoff, r.deliveries.droppedUntil)).Time
	err = r.readVersions()
	src.Versions = r.versions
	return err
}

// maxUnmerged limits the deliveries without a quorum that a read includes.
const maxUnmerged = 5000

// readDeliveries adds the new stored deliveries to r.deliveries.
func (r *Reader) readDeliveries() error {
	wasUsed := r.opts.LastSeq != nil && r.opts.LastSeq() > 0 // read first, so that a new entry is not taken for a deleted one
	readsAll := r.follower.Last.Seq == 0
	retries := make(map[retriesID]uint64)
	var oldest model.Position
	count := 0
	c := &r.deliveries
	startOver := func() {
		*c = deliveryCache{}
		readsAll = true
	}
	err := r.follower.Advance(0, startOver, func(d *model.Delivery) {
		oldest = cmp.Or(oldest, d.Position())
		count++
		if d.IsRetries() {
			retries[retriesIDOf(d)] = d.Seq
		}
		if !isRoutine(d) {
			c.add(new(*d))
		}
	})
	c.dropRetries(retries)
	// Entries are numbered from 1 and deleted oldest first, so the oldest one shows whether any are gone. When they
	// were recorded is unknown, but a shorter retention can have deleted only those from before the node started.
	switch {
	case count >= model.MaxHistoryEntries: // a full history loses entries before their time
		c.droppedUntil = max(c.droppedUntil, oldest.Stamp)
	case !readsAll:
	case oldest.Seq > 1:
		c.droppedUntil = max(c.droppedUntil, min(oldest.Stamp, r.started))
	case count == 0 && wasUsed && err == nil:
		c.droppedUntil = r.started
	}
	return err
}

// storedOf returns the stored deliveries of the group with an ID, oldest first.
func (r *Reader) storedOf(id string) []*model.Delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.deliveries.byGroup[id])
}

// storedNaming returns the stored deliveries that name an alert.
func (r *Reader) storedNaming(h model.AlertHash) []*model.Delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.deliveries.byAlert[h])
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
			Rev: v.Rev, At: v.Stamp.Time(), Author: v.Author, Comment: v.Comment,
			Rotations: config.Rotations(v.Tocsin), Routes: r.lazyRoutes(v.Rev),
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
