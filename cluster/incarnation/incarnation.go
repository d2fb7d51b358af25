// Package incarnation tells the generations of a cluster apart.
//
// A cluster stays in one generation as long as every state follows from the one before by
// its log. A recovery ends that: one node is made the only voter, or the cluster is founded
// again from a backup. It begins a new generation under the same cluster ID, which lacks what
// other nodes may have acknowledged. Nodes of the old generation must not go on beside it.
//
// Which of two generations is newer is a pure function of the two, so both sides decide the
// same. A generation that follows another is newer. If neither follows the other, neither is
// newer, whatever their numbers and times: both may have data that the other lacks, and a
// person has to choose. A generation remembers only the last MaxKept that it follows. To one
// that was forgotten it is unrelated, not newer, which is the safe side.
//
// The package knows the record with the generation in the replicated state, and no files or
// protocols.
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

// MaxHistory is how many IDs a generation has: its own and those of the generations before it. It
// keeps the wire form below 64 bytes, because gossip has 512 for all.
const MaxHistory = 6

// idBytes is the length of an ID: four bytes of Unix seconds, four at random.
const idBytes = 8

// id names a generation. The ID of the first one is all zeros, so it need not be sent where
// no cluster was ever recovered.
type id [idBytes]byte

// Incarnation is one generation of a cluster. The zero value is the first.
type Incarnation struct {
	number uint64 // minus 1
	ids    []id   // its own and those before it, newest first; nil: the first
}

// ErrMalformed says that bytes are no generation.
var ErrMalformed = errors.New("malformed generation of a cluster")

// IsFirst reports whether it is the generation that the cluster began with.
func (inc Incarnation) IsFirst() bool { return len(inc.ids) == 0 }

// Number counts from 1, for people: two generations may have the same number.
func (inc Incarnation) Number() uint64 { return inc.number + 1 }

// StartedAt is when it began, to the second, by the clock of the node that began it; zero for the
// first generation.
func (inc Incarnation) StartedAt() time.Time {
	if inc.IsFirst() {
		return time.Time{}
	}
	return time.Unix(int64(binary.BigEndian.Uint32(inc.ids[0][:4])), 0)
}

// Next returns a new generation that follows l.
func (inc Incarnation) Next(now time.Time) Incarnation {
	ids := append([]id{newID(now)}, inc.history()...)
	return Incarnation{number: inc.number + 1, ids: ids[:min(len(ids), MaxHistory)]}
}

// NextUnrelated returns a new generation that follows none: it did not begin at the end of l.
func (inc Incarnation) NextUnrelated(now time.Time) Incarnation {
	return Incarnation{number: inc.number + 1, ids: []id{newID(now)}}
}

func newID(now time.Time) id {
	var out id
	binary.BigEndian.PutUint32(out[:4], uint32(now.Unix()))
	_, _ = rand.Read(out[4:]) // never fails
	return out
}

// history is ids, with the ID of the first generation added.
func (inc Incarnation) history() []id {
	if inc.IsFirst() {
		return []id{{}}
	}
	return inc.ids
}

// RelationOf returns how o relates to l.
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

// Encode returns the wire form: the number minus 1 as a varint, then the IDs. It is empty for
// the first generation, and for a node that is no member.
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

// Decode reads what Encode wrote. Error: ErrMalformed.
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

// String is for logs and people.
func (inc Incarnation) String() string {
	if inc.IsFirst() {
		return "1 (the first)"
	}
	return fmt.Sprintf("%d (%x, begun %s)", inc.Number(), inc.ids[0], inc.StartedAt().UTC().Format(time.RFC3339))
}

// encodeHex is the wire form in hexadecimal digits, for what is JSON.
func (inc Incarnation) encodeHex() string { return hex.EncodeToString([]byte(inc.Encode())) }

// DecodeHex reads what Hex wrote. Error: ErrMalformed.
func DecodeHex(text string) (Incarnation, error) {
	b, err := hex.DecodeString(text)
	if err != nil {
		return Incarnation{}, ErrMalformed
	}
	return Decode(string(b))
}
