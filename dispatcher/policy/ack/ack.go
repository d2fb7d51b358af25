package ack

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// maxDuration is the default and maximum duration of an acknowledgement: the length of an on-call
// shift. After that, the alerts must be acknowledged again.
const maxDuration = 8 * time.Hour

// ErrInvalid is wrapped by every error that New returns. The wrapping error gives the reason.
var ErrInvalid = errors.New("not acknowledged")

// New returns an acknowledgement of the given firing alerts, starting now. A duration of 0 means
// the maximum of eight hours. There must be 1 to model.MaxAckAlerts alerts. The author and the
// comment together may have up to model.MaxAckText bytes.
func New(author, comment string, alerts []*alert.Alert, duration time.Duration, now time.Time) (*model.Ack, error) {
	author = strings.TrimSpace(author)
	if duration == 0 {
		duration = maxDuration
	}
	if err := CheckCount(len(alerts)); err != nil {
		return nil, err
	}
	switch {
	case duration < 0 || duration > maxDuration:
		return nil, fmt.Errorf("%w: it can last %d hours at most; a silence can last longer", ErrInvalid, int(maxDuration.Hours()))
	case author == "":
		return nil, fmt.Errorf("%w: a name is required", ErrInvalid)
	case len(author)+len(comment) > model.MaxAckText:
		return nil, fmt.Errorf("%w: the name and the comment are longer than %d bytes", ErrInvalid, model.MaxAckText)
	}
	a := &model.Ack{
		ID: NewID(), By: author, Comment: comment,
		At: model.Millis(now.UnixMilli()), Until: model.Millis(now.Add(duration).UnixMilli()),
	}
	hashes := make([]model.AlertHash, len(alerts))
	for i, x := range alerts {
		hashes[i] = x.Hash
		a.Newest = max(a.Newest, startMillis(x))
	}
	a.Alerts = model.NewAlertSet(hashes...)
	return a, nil
}

// RestID returns the ID of the acknowledgement that takes over the remaining alerts, if the one with the given
// ID is ended for some of them.
func RestID(id string) string { return IDFrom(sha256.Sum256([]byte("rest of " + id))) }

// Narrow returns a copy of a with its RestID that covers only the given alerts, which a must cover.
func Narrow(a *model.Ack, alerts []*alert.Alert) *model.Ack {
	hashes := make([]model.AlertHash, len(alerts))
	for i, x := range alerts {
		hashes[i] = x.Hash
	}
	narrowed := *a
	narrowed.ID, narrowed.Alerts = RestID(a.ID), model.NewAlertSet(hashes...)
	return &narrowed
}

// idBytes keeps an ID short enough to type.
const idBytes = 5

// IsID reports whether text has the form of an acknowledgement's ID.
func IsID(text string) bool {
	b, err := hex.DecodeString(text)
	return err == nil && len(b) == idBytes
}

// IDFrom returns the ID that is derived from a hash.
func IDFrom(hash [32]byte) string { return hex.EncodeToString(hash[:idBytes]) }

// NewID returns a random ID for an acknowledgement or an override.
func NewID() string {
	var b [idBytes]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

func startMillis(a *alert.Alert) model.Millis {
	return model.Millis(time.Duration(a.StartsAt).Milliseconds())
}

// CheckCount returns an error that wraps ErrInvalid unless one acknowledgement can cover n alerts.
func CheckCount(n int) error {
	switch {
	case n == 0:
		return fmt.Errorf("%w: no firing, unmuted alert was selected", ErrInvalid)
	case n > model.MaxAckAlerts:
		return fmt.Errorf("%w: %d alerts are selected, but the limit is %d: select fewer", ErrInvalid, n, model.MaxAckAlerts)
	default:
		return nil
	}
}
