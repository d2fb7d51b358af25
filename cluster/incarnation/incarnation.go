package incarnation

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// MaxHistory is the maximum number of IDs in an Incarnation, counting its own ID and its ancestors'
// IDs. The limit keeps the encoding below 64 bytes, because all gossip metadata must fit in 512
// bytes.
const MaxHistory = 6

// idBytes is the length of an ID: four bytes of Unix seconds and four random bytes.
const idBytes = 8

// id identifies an incarnation. The first incarnation has the zero ID, so a cluster that was never
// recovered need not send it.
type id [idBytes]byte

// Incarnation is one incarnation of a cluster. The zero value is the first.
type Incarnation struct {
	number uint64 // Number minus 1
	ids    []id   // this incarnation's ID, then its ancestors' IDs, newest first; nil for the first incarnation
}

// ErrMalformed means that an encoded incarnation is invalid.
var ErrMalformed = errors.New("malformed cluster incarnation")

// IsFirst reports whether inc is the incarnation that the cluster began with.
func (inc Incarnation) IsFirst() bool { return len(inc.ids) == 0 }

// Number returns the 1-based number of inc. It is for display only: two incarnations may have the
// same number.
func (inc Incarnation) Number() uint64 { return inc.number + 1 }

// StartedAt returns when inc began, with a precision of one second. The time comes from the clock
// of the recovered node. It is zero for the first incarnation.
func (inc Incarnation) StartedAt() time.Time {
	if inc.IsFirst() {
		return time.Time{}
	}
	return time.Unix(int64(binary.BigEndian.Uint32(inc.ids[0][:4])), 0)
}

// Next returns a new incarnation that descends from inc.
func (inc Incarnation) Next(now time.Time) Incarnation {
	ids := append([]id{newID(now)}, inc.history()...)
	return Incarnation{number: inc.number + 1, ids: ids[:min(len(ids), MaxHistory)]}
}

// NextUnrelated returns a new incarnation with the next number but no ancestors. It is for a state
// that may lack the last writes of inc, such as a backup.
func (inc Incarnation) NextUnrelated(now time.Time) Incarnation {
	return Incarnation{number: inc.number + 1, ids: []id{newID(now)}}
}

func newID(now time.Time) id {
	var out id
	binary.BigEndian.PutUint32(out[:4], uint32(now.Unix()))
	_, _ = rand.Read(out[4:]) // never fails
	return out
}

// history returns inc.ids, or the zero ID for the first incarnation.
func (inc Incarnation) history() []id {
	if inc.IsFirst() {
		return []id{{}}
	}
	return inc.ids
}

// RelationOf returns how the given incarnation relates to inc. For example, it returns
// model.IncarnationNewer if the given incarnation descends from inc.
func (inc Incarnation) RelationOf(other Incarnation) model.Relation {
	ours, theirs := inc.history(), other.history()
	switch {
	case ours[0] == theirs[0]:
		return model.IncarnationSame
	case slices.Contains(theirs, ours[0]):
		return model.IncarnationNewer
	case slices.Contains(ours, theirs[0]):
		return model.IncarnationOlder
	default:
		return model.IncarnationUnrelated
	}
}

// Encode returns the wire form: the number minus 1 as a varint, followed by the IDs. It is empty
// for the first incarnation.
func (inc Incarnation) Encode() string {
	if inc.IsFirst() {
		return ""
	}
	b := binary.AppendUvarint(nil, inc.number)
	for _, i := range inc.ids {
		b = append(b, i[:]...)
	}
	return string(b)
}

// Decode parses the result of Encode. It returns ErrMalformed for invalid input.
func Decode(s string) (Incarnation, error) {
	if s == "" {
		return Incarnation{}, nil
	}
	number, n := binary.Uvarint([]byte(s))
	if n <= 0 || number == 0 || len(s) == n || (len(s)-n)%idBytes != 0 || (len(s)-n)/idBytes > MaxHistory {
		return Incarnation{}, ErrMalformed
	}
	inc := Incarnation{number: number}
	for rest := s[n:]; rest != ""; rest = rest[idBytes:] {
		inc.ids = append(inc.ids, id([]byte(rest[:idBytes])))
	}
	if inc.ids[0] == (id{}) {
		return Incarnation{}, ErrMalformed
	}
	return inc, nil
}

// String formats inc for logs and messages.
func (inc Incarnation) String() string {
	if inc.IsFirst() {
		return "1 (the first)"
	}
	return fmt.Sprintf("%d (%x, started %s)", inc.Number(), inc.ids[0], inc.StartedAt().UTC().Format(time.RFC3339))
}

// encodeHex returns the wire form in hexadecimal, for use in JSON.
func (inc Incarnation) encodeHex() string { return hex.EncodeToString([]byte(inc.Encode())) }

// DecodeHex parses the wire form in hexadecimal. It returns ErrMalformed for invalid input.
func DecodeHex(text string) (Incarnation, error) {
	b, err := hex.DecodeString(text)
	if err != nil {
		return Incarnation{}, ErrMalformed
	}
	return Decode(string(b))
}
