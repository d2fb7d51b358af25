package ack

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// MaxDuration is how long an acknowledgement lasts unless it says less: a shift. After that
// the alerts have to be acknowledged again.
const MaxDuration = 8 * time.Hour

// ErrInvalid says that an acknowledgement cannot be taken; the text that follows says why.
var ErrInvalid = errors.New("not acknowledged")

// New acknowledges alerts that fire at now, for a time that may be 0 for MaxAckTime.
func New(by, comment string, alerts []*alert.Alert, lasts time.Duration, now time.Time) (*model.Ack, error) {
	if lasts == 0 {
		lasts = MaxDuration
	}
	switch {
	case len(alerts) == 0:
		return nil, fmt.Errorf("%w: no alert that notifies somebody now was chosen", ErrInvalid)
	case len(alerts) > model.MaxAckAlerts:
		return nil, fmt.Errorf("%w: these are %d alerts, and %d can be acknowledged together: choose fewer", ErrInvalid, len(alerts), model.MaxAckAlerts)
	case lasts < 0 || lasts > MaxDuration:
		return nil, fmt.Errorf("%w: it can last %d hours at most; a silence can last longer", ErrInvalid, int(MaxDuration.Hours()))
	case by == "":
		return nil, fmt.Errorf("%w: say who you are", ErrInvalid)
	case len(by)+len(comment) > model.MaxAckText:
		return nil, fmt.Errorf("%w: the name and the comment are longer than %d bytes", ErrInvalid, model.MaxAckText)
	}
	a := &model.Ack{
		ID: newAckID(), By: by, Comment: comment,
		At: model.Millis(now.UnixMilli()), Until: model.Millis(now.Add(lasts).UnixMilli()),
	}
	hashes := make([]model.AlertHash, len(alerts))
	for i, x := range alerts {
		hashes[i] = x.Hash
		a.Newest = max(a.Newest, started(x))
	}
	a.Alerts = model.NewAlertSet(hashes...)
	return a, nil
}

// newAckID is short enough to be typed.
func newAckID() string {
	var b [5]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

func started(a *alert.Alert) model.Millis {
	return model.Millis(time.Duration(a.StartsAt).Milliseconds())
}

// RecordView is the replicated records at some index. It is immutable.
type RecordView interface {
	// RecordRev changes whenever a record does.
	RecordRev() uint64
	Records(model.RecordKind) iter.Seq[model.Record]
}

// Index finds the acknowledgements of an alert, by the newest view. It is safe for
// concurrent use. While there are none, asking costs next to nothing.
type Index struct {
	view   func() RecordView
	logger *slog.Logger

	mu   sync.Mutex // held while read is made again
	read atomic.Pointer[ackIndex]
}

// ackIndex holds the acknowledgements of one revision.
type ackIndex struct {
	rev uint64
	// of are those of each alert, the newest first.
	of map[model.AlertHash][]*model.Ack
	// byID are all of them.
	byID map[string]*model.Ack
}

// NewIndex makes an Acks that calls view at each question, which must be cheap.
func NewIndex(view func() RecordView, logger *slog.Logger) *Index {
	b := &Index{view: view, logger: logger}
	b.read.Store(&ackIndex{})
	return b
}

// Of returns who works on an alert at now, the newest first; nil if nobody does.
func (b *Index) Of(a *alert.Alert, now time.Time) []*model.Ack {
	var out []*model.Ack
	for x := range b.current().covering(a, now) {
		out = append(out, x)
	}
	return out
}

// Until returns until when somebody works on an alert that fires at now; the zero time if
// nobody does.
func (b *Index) Until(a *alert.Alert, now time.Time) time.Time {
	var last model.Millis
	for x := range b.current().covering(a, now) {
		last = max(last, x.Until)
	}
	if last == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(last))
}

// Get returns the acknowledgement of an ID; nil if there is none.
func (b *Index) Get(id string) *model.Ack { return b.current().byID[id] }

// covering are the acknowledgements of an alert that have not expired. One that ended since
// and fires again has a later start: nobody has acknowledged that.
func (p *ackIndex) covering(a *alert.Alert, now time.Time) iter.Seq[*model.Ack] {
	return func(yield func(*model.Ack) bool) {
		for _, x := range p.of[a.Hash] {
			if now.UnixMilli() < int64(x.Until) && started(a) <= x.Newest && !yield(x) {
				return
			}
		}
	}
}

func (b *Index) current() *ackIndex {
	if p := b.read.Load(); p.rev == b.view().RecordRev() {
		return p
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// The view is asked again under the lock, so that an older one never replaces a newer.
	v := b.view()
	p := b.read.Load()
	if p.rev == v.RecordRev() {
		return p
	}
	p = b.reading(v)
	b.read.Store(p)
	return p
}

func (b *Index) reading(v RecordView) *ackIndex {
	p := &ackIndex{rev: v.RecordRev()}
	var all []*model.Ack
	for r := range v.Records(model.RecordAck) {
		a, err := model.AckOf(r)
		if err != nil {
			b.logger.Error("An acknowledgement cannot be read: its alerts are repeated", "id", r.Name, "err", err)
			continue
		}
		all = append(all, a)
	}
	if len(all) == 0 {
		return p
	}
	slices.SortFunc(all, func(x, y *model.Ack) int { return cmp.Or(cmp.Compare(y.At, x.At), cmp.Compare(x.ID, y.ID)) })
	p.of, p.byID = make(map[model.AlertHash][]*model.Ack), make(map[string]*model.Ack, len(all))
	for _, a := range all {
		p.byID[a.ID] = a
		for _, h := range a.Alerts {
			p.of[h] = append(p.of[h], a)
		}
	}
	return p
}
