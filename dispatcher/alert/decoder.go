package alert

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"tocsin/fsm/model"
)

// Finder finds the record of a label set that is in a store already. *Store is
// one.
type Finder interface {
	Get(hash model.AlertHash) (*Record, bool)
	Guess(dst []*Alert, json []byte)
}

// DecoderOptions says how a Decoder behaves.
type DecoderOptions struct {
	// Stored is asked for labels that are stored already; nil for none.
	Stored Finder
	// ValidName says which label and annotation names are allowed; nil allows
	// every non-empty valid UTF-8.
	ValidName func(string) bool
	// IsVital says of which alerts no refresh may be shed; nil for none.
	IsVital func(*Alert) bool
	// MaxBytes bounds a body; 64 MiB if it is not positive.
	MaxBytes int
}

// Decoder reads bodies of POST /api/v2/alerts. It is safe for concurrent use.
type Decoder struct {
	opts    DecoderOptions
	scratch sync.Pool
}

// Arrival says when a body came and what holds for it.
type Arrival struct {
	// Now becomes the alerts' UpdatedAt.
	Now time.Time
	// ResolveTimeout is how long after Now an alert without an end is over.
	ResolveTimeout time.Duration
	// Overloaded has refreshes left out that can wait for the next one.
	Overloaded bool
	// Buffer is overwritten with the batch's alerts, as far as they fit. It may be nil.
	Buffer []Alert
}

// Batch is what a body holds.
type Batch struct {
	// Alerts are the valid ones, in the body's order.
	Alerts []Alert
	// Invalid says what is wrong with each of the others, in the body's order. An alert that
	// violates the API's schema has a *BodyError. Unlisted counts those beyond MaxInvalid.
	Invalid  []error
	Unlisted int
	// Repaired counts the alerts that were taken without their invalid generator URL, or with
	// a corrected start. Repair describes the first repair.
	Repaired    int
	FirstRepair string
	// Firing and Resolved count the alerts of the body that fit the schema, invalid ones too.
	Firing, Resolved int
	// Shed counts the refreshes that were left out.
	Shed int
}

// MaxInvalid bounds Batch.Invalid.
const MaxInvalid = 1000

// Reject records an invalid alert.
func (b *Batch) Reject(err error) {
	if len(b.Invalid) < MaxInvalid {
		b.Invalid = append(b.Invalid, err)
	} else {
		b.Unlisted++
	}
}

// Rejected counts the invalid alerts.
func (b *Batch) Rejected() int { return len(b.Invalid) + b.Unlisted }

func (b *Batch) noteRepair(a *Alert, repair string) {
	if b.Repaired++; b.Repaired == 1 {
		b.FirstRepair = fmt.Sprintf("alert %.100q: %s", a.Name(), repair)
	}
}

// Err is all that is wrong with the invalid alerts, one a line, or nil.
func (b *Batch) Err() error { return errors.Join(b.Invalid...) }

// NewDecoder makes a decoder.
func NewDecoder(opts DecoderOptions) *Decoder {
	if opts.MaxBytes <= 0 {
		opts.MaxBytes = 64 << 20
	}
	if opts.ValidName == nil {
		opts.ValidName = func(s string) bool { return s != "" && utf8.ValidString(s) }
	}
	if opts.Stored == nil {
		opts.Stored = NewStore(Options{})
	}
	d := &Decoder{opts: opts}
	d.scratch.New = func() any { return newReader() }
	return d
}

// Decode reads a body. Its error is a *BodyError: the body is too large or not a JSON
// array, and was refused as a whole. Otherwise the valid alerts are in the batch,
// whatever is wrong with the others. Nothing in the batch refers to body's memory.
// As in Alertmanager, what stands behind the array is not looked at.
func (d *Decoder) Decode(body []byte, at Arrival) (Batch, error) {
	if len(body) > d.opts.MaxBytes {
		return Batch{}, &BodyError{
			Code: CodeTooLarge, Offset: -1,
			message: fmt.Sprintf("alerts in body are larger than %d bytes", d.opts.MaxBytes),
		}
	}
	r := d.scratch.Get().(*reader)
	r.open(body)
	defer func() {
		r.close()
		d.scratch.Put(r)
	}()
	b := Batch{Alerts: at.Buffer[:0]}
	if d.scanArray(&scanner{body: body}, r, at, &b) {
		return b, nil
	}
	b = Batch{Alerts: b.Alerts[:0]}
	if err := d.decodeArray(r, at, &b); err != nil {
		return Batch{}, err
	}
	return b, nil
}

// maxGuessed bounds the bytes that are searched for the next alerts.
const maxGuessed = ahead * 4 << 10

// scanArray is decodeArray for the usual body. It returns false for any other.
func (d *Decoder) scanArray(s *scanner, r *reader, at Arrival, b *Batch) bool {
	for i, more := 0, s.first('[', ']'); more; i, more = i+1, s.next(']') {
		if i%ahead == 0 {
			d.opts.Stored.Guess(r.guesses[:], s.body[s.at:min(s.at+maxGuessed, len(s.body))])
		}
		if s.alert(r, r.guesses[i%ahead]); s.gaveUp {
			return false
		}
		d.take(r, i, at, b)
	}
	return !s.gaveUp
}

func (d *Decoder) decodeArray(r *reader, at Arrival, b *Batch) error {
	switch r.json.PeekKind() {
	case jsontext.KindBeginArray:
	case jsontext.KindNull:
		return r.skip()
	default:
		r.reset()
		r.quiet = false
		if err := r.skipUnexpected("an array of alerts"); err != nil {
			return err
		}
		return r.flaw
	}
	if err := r.next(); err != nil {
		return err
	}
	for i := 0; r.json.PeekKind() != jsontext.KindEndArray; i++ {
		r.quiet = len(b.Invalid) == MaxInvalid
		if err := r.readAlert(); err != nil {
			return err
		}
		d.take(r, i, at, b)
	}
	return r.next()
}

// take adds the alert that r has read, number i of the body, to the batch, or records what is
// wrong with it.
func (d *Decoder) take(r *reader, i int, at Arrival, b *Batch) {
	switch {
	case r.unreadable:
		b.Reject(r.flaw)
		return
	case !r.hasLabels:
		b.Reject(requiredError(strconv.Itoa(i) + ".labels"))
		return
	}
	known := d.identify(r)
	a := Alert{StartsAt: r.startsAt, EndsAt: r.endsAt, UpdatedAt: at.Now.UnixNano()}
	if a.StartsAt == 0 {
		a.StartsAt = a.EndsAt
	}
	if a.StartsAt == 0 {
		a.StartsAt = a.UpdatedAt
	}
	if a.EndsAt == 0 {
		a.Timeout = true
		a.EndsAt = Nanos(at.Now.Add(at.ResolveTimeout))
	}
	if a.resolvedAt(a.UpdatedAt) {
		b.Resolved++
	} else {
		b.Firing++
	}
	moved, linked := a.correctStart(), r.checkURL(known)
	switch err := d.complete(r, known, &a); {
	case err != nil:
		b.Reject(err)
		return
	case !linked:
		b.noteRepair(&a, "generatorURL is not an absolute URL, and was removed")
	case moved:
		b.noteRepair(&a, "startsAt is after the end of the alert, and was moved back")
	}
	// The first alert always stays: it shows that its source is alive.
	if at.Overloaded && len(b.Alerts) > 0 && known != nil && d.canWait(known, &a) {
		b.Shed++
		return
	}
	b.Alerts = append(b.Alerts, a)
}

// maxSkew is how far a sender's clock may be off for its times to be read as they are meant.
const maxSkew = time.Minute

// correctStart moves a start that is after the end, and reports whether it did. That happens if
// a sender's clock is ahead, or if it resolves an alert with a start of "now". Times that are both
// in the past and far apart have no such explanation, and stay invalid.
func (a *Alert) correctStart() bool {
	if a.StartsAt <= a.EndsAt {
		return false
	}
	if start := Time(a.StartsAt); start.Sub(Time(a.EndsAt)) > maxSkew && Time(a.UpdatedAt).Sub(start) > maxSkew {
		return false
	}
	a.StartsAt = min(a.EndsAt, a.UpdatedAt)
	return true
}

// canWait reports whether upd only moves the end of old, and old lasts until the next refresh
// and the one after: it has two minutes left, and two thirds of the time that upd gives it.
// Of the refreshes that Prometheus sends every minute, that is every second one.
func (d *Decoder) canWait(old, upd *Alert) bool {
	left, given := old.EndsAt-upd.UpdatedAt, upd.EndsAt-upd.UpdatedAt
	return old.EndsAt > upd.UpdatedAt && upd.EndsAt >= old.EndsAt && left >= max(int64(2*time.Minute), given/3*2) &&
		old.Timeout == upd.Timeout && old.keptUntil == 0 && sameContent(old, upd) &&
		(d.opts.IsVital == nil || !d.opts.IsVital(old))
}

// complete fills in the texts, in the order in which Alertmanager validates.
func (d *Decoder) complete(r *reader, known, a *Alert) error {
	if a.EndsAt < a.StartsAt {
		return errors.New("start time must be before end time")
	}
	if r.labels.len() == 0 && r.labelsOf == nil {
		return errors.New("at least one label pair required")
	}
	if known == nil {
		a.Labels, a.Fingerprint, a.Hash = r.labels.labels(), r.labels.fingerprint(), r.hash
		if err := r.labels.validate(d.opts.ValidName); err != nil {
			return fmt.Errorf("invalid label set: %w", err)
		}
	} else {
		a.Labels, a.Fingerprint, a.Hash = known.Labels, known.Fingerprint, known.Hash
	}
	r.notes.normalize(keepEmpty)
	if r.notesOf != nil {
		a.Annotations = r.notesOf.Annotations
	} else if known != nil && r.notes.equal(known.Annotations.list...) {
		a.Annotations = known.Annotations
	} else {
		a.Annotations = r.notes.annotations()
		if err := r.notes.validate(d.opts.ValidName); err != nil {
			return fmt.Errorf("invalid annotations: %w", err)
		}
	}
	a.GeneratorURL = r.url
	return nil
}

// identify is the alert in the store whose labels r has read, or nil. The labels
// are compared, so that an equal hash alone does not count.
func (d *Decoder) identify(r *reader) *Alert {
	if r.labelsOf != nil {
		return r.labelsOf
	}
	r.labels.normalize(dropEmpty)
	r.hash = r.labels.hash()
	rec, ok := d.opts.Stored.Get(r.hash)
	if !ok {
		return nil
	}
	if a := rec.Load(); r.labels.equal(a.Labels) {
		return a
	}
	return nil
}

// Code is the number in the body of an error answer of Alertmanager's API. Its
// HTTP status is Status.
type Code int32

// The codes that a body of alerts can get.
const (
	// CodeParse: the body is not JSON, or not of the right types.
	CodeParse Code = 400
	// CodeTooLarge: the body is larger than the limit.
	CodeTooLarge Code = 413
	// CodeRequired: the body, or the labels of an alert, are missing.
	CodeRequired Code = 602
)

// Status is the HTTP status of the answer.
func (c Code) Status() int {
	if c >= 600 {
		return 422
	}
	return int(c)
}

// BodyError says that a body, or one alert in it, is not what the API's schema asks
// for. Error is the message for the client, in Alertmanager's words.
type BodyError struct {
	Code Code
	// Offset is the position in the body, in bytes, or -1 if it is not known.
	Offset  int64
	message string
	cause   error
}

// Error is the message of the answer.
func (e *BodyError) Error() string { return e.message }

// Unwrap is the cause, or nil.
func (e *BodyError) Unwrap() error { return e.cause }

func parseError(offset int64, cause error) *BodyError {
	return &BodyError{
		Code: CodeParse, Offset: offset, cause: cause,
		message: fmt.Sprintf(`parsing alerts body from "" failed, because %s`, cause),
	}
}

func requiredError(name string) *BodyError {
	return &BodyError{Code: CodeRequired, Offset: -1, message: name + " in body is required"}
}
