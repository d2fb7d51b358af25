// Package wire is the form of messages: in the log, in the files, and between nodes.
//
// A type has one method Wire that names each of its fields once, in ascending order. The
// same method writes and reads:
//
//	func (e *Expiry) Wire(c *wire.Codec) {
//		wire.Message(c, 1, &e.Key)
//		wire.Array(c, 2, e.Token[:])
//	}
//
// The form is that of protocol buffers, so their tools can show it, and stricter:
// each value has exactly one, and no other can be read. Fields ascend, numbers are as
// short as can be, and what is zero is left out. So equal values are equal bytes on every
// node and in every release (I5). Decode refuses a field that it does not know: who
// skipped it would apply something else than the others do. What a field means, and its
// number, never change.
//
// Generated code for a .proto file was tried on the ledger's Entry. It wrote the same
// bytes, but promises that for one build of one program only; it reads other forms of the
// same value, and skips what it does not know. Its types cannot be those of package model,
// so each field is named in the file, and twice more to convert it. What takes 60 lines
// here took 7,000 generated ones and 100 of ours, and was no faster.
//
// The package knows no type of ours, no file and no network.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
)

// Errors of reading.
var (
	// ErrMalformed says that bytes are not a message as Encode writes it.
	ErrMalformed = errors.New("not a well-formed message")
	// ErrUnknown says that a message has a field that this program does not know: a
	// newer one wrote it.
	ErrUnknown = errors.New("message of a newer program")
)

// Value is a pointer to what has a wire form. Wire passes each field to the function of
// this package that fits its type, in ascending order.
type Value interface{ Wire(c *Codec) }

// Codec writes a value or reads one. It is for one goroutine.
type Codec struct {
	reading bool
	known   bool   // unknown fields are skipped
	buf     []byte // what was written, or what is read
	pos     int    // up to where it was read
	err     error

	// Of the message that is read: the field that was taken last, and the one that is
	// next; 0 = nobody has looked yet, none at the end and after an error.
	taken, next int
	typ         protowire.Type
}

const none = math.MaxInt // is above all fields

// Encode is the wire form of a value.
func Encode(v Value) (b []byte) {
	Borrow(v, func(form []byte) { b = append([]byte{}, form...) })
	return b
}

// Borrow is Encode without an allocation. The bytes are valid until use returns.
func Borrow(v Value, use func([]byte)) {
	c := writers.Get().(*Codec)
	defer writers.Put(c)
	*c = Codec{buf: c.buf[:0]}
	v.Wire(c)
	use(c.buf)
}

// writers keep their buffers, so that Encode allocates once, and no more than it returns.
var writers = sync.Pool{New: func() any { return new(Codec) }}

// Decode reads the wire form of a value into v, which must be zero before. It shares no
// memory with b. Errors: ErrMalformed, ErrUnknown, and those that v fails with.
func Decode(b []byte, v Value) error {
	c := Codec{reading: true, buf: b}
	v.Wire(&c)
	c.end()
	return c.err
}

// DecodeKnown is Decode for what newer programs may say more of: it skips fields that v
// does not name.
func DecodeKnown(b []byte, v Value) error {
	c := Codec{reading: true, known: true, buf: b}
	v.Wire(&c)
	c.end()
	return c.err
}

// Reading reports whether the value is read, not written.
func (c *Codec) Reading() bool { return c.reading }

// Fail ends the reading with an error about the field that was read last. The first
// error counts.
func (c *Codec) Fail(err error) {
	if c.err == nil {
		c.err = fmt.Errorf("read field %d: %w", c.taken, err)
	}
	c.next = none
}

// at takes the next field if it is this one, and refuses it if it is of another type.
func (c *Codec) at(field int, t protowire.Type) bool {
	return c.next <= field && c.take(field, t)
}

func (c *Codec) take(field int, t protowire.Type) bool {
	c.look()
	for c.known && c.next < field {
		c.skip()
	}
	if c.next != field {
		return false
	}
	c.taken, c.next = field, 0
	if c.typ != t {
		c.Fail(ErrMalformed)
	}
	return c.err == nil
}

// look finds out which field is next.
func (c *Codec) look() {
	switch {
	case c.next != 0:
	case c.pos == len(c.buf):
		c.next = none
	default:
		num, typ := protowire.DecodeTag(c.varint())
		if num < protowire.MinValidNumber {
			c.Fail(ErrMalformed)
			return
		}
		c.next, c.typ = int(num), typ
	}
}

// skip goes on to the field after the next.
func (c *Codec) skip() {
	n := protowire.ConsumeFieldValue(protowire.Number(c.next), c.typ, c.buf[c.pos:])
	if n < 0 {
		c.Fail(ErrMalformed)
		return
	}
	c.pos, c.next = c.pos+n, 0
	c.look()
}

// end refuses a field that nobody has taken: this program does not know it, or it comes
// too late or twice.
func (c *Codec) end() {
	c.look()
	for c.known && c.next != none {
		c.skip()
	}
	if c.next == none {
		return
	}
	err := ErrMalformed
	if c.next > c.taken {
		err = ErrUnknown
	}
	c.taken = c.next
	c.Fail(err)
}

// varint reads a number. One that is longer than it has to be is refused.
func (c *Codec) varint() uint64 {
	if c.pos < len(c.buf) && c.buf[c.pos] < 0x80 {
		c.pos++
		return uint64(c.buf[c.pos-1])
	}
	v, n := protowire.ConsumeVarint(c.buf[c.pos:])
	if n < 0 || n != protowire.SizeVarint(v) {
		c.Fail(ErrMalformed)
		return 0
	}
	c.pos += n
	return v
}

// bytes reads a length and as many bytes, without copying them.
func (c *Codec) bytes() []byte {
	n := c.varint()
	if n > uint64(len(c.buf)-c.pos) {
		c.Fail(ErrMalformed)
		return nil
	}
	c.pos += int(n)
	return c.buf[c.pos-int(n) : c.pos]
}

func (c *Codec) tag(field int, t protowire.Type) {
	c.buf = binary.AppendUvarint(c.buf, protowire.EncodeTag(protowire.Number(field), t))
}

// pointer is a *T that is a Value.
type pointer[T any] interface {
	*T
	Value
}

// Message is a value inside this one.
func Message(c *Codec, field int, v Value) {
	if !c.reading {
		if before := len(c.buf); c.write(field, v.Wire) == 0 {
			c.buf = c.buf[:before]
		}
	} else if c.at(field, protowire.BytesType) && c.read(v.Wire) == 0 {
		c.Fail(ErrMalformed)
	}
}

// Optional is a value that may be missing, which is not the same as zero.
func Optional[T any, P pointer[T]](c *Codec, field int, v **T) {
	Inner(c, field, *v != nil, func(c *Codec) {
		if *v == nil {
			*v = new(T)
		}
		P(*v).Wire(c)
	})
}

// List is a number of values, in their order.
func List[S ~[]T, T any, P pointer[T]](c *Codec, field int, v *S) {
	ListOf(c, field, v, func(c *Codec, e *T) { P(e).Wire(c) })
}

// ListOf is List for elements that are no Value: each is its form.
func ListOf[S ~[]T, T any](c *Codec, field int, v *S, each func(*Codec, *T)) {
	for i := 0; Inner(c, field, i < len(*v), func(c *Codec) {
		if c.reading {
			*v = append(*v, *new(T))
		}
		each(c, &(*v)[i])
	}); i++ {
	}
}

// Inner is a message inside this one, whose form is fill. It is written if there is
// something to write, and read if it is there; then Inner is true.
func Inner(c *Codec, field int, write bool, fill func(*Codec)) bool {
	switch {
	case !c.reading && write:
		c.write(field, fill)
		return true
	case c.reading && c.at(field, protowire.BytesType):
		c.read(fill)
		return true
	}
	return false
}

// write writes a message, and returns its size. That goes before it when it is known.
func (c *Codec) write(field int, fill func(*Codec)) int {
	c.tag(field, protowire.BytesType)
	start := len(c.buf)
	fill(c)
	size := len(c.buf) - start
	var length [10]byte
	n := len(protowire.AppendVarint(length[:0], uint64(size)))
	c.buf = append(c.buf, length[:n]...)
	copy(c.buf[start+n:], c.buf[start:start+size])
	copy(c.buf[start:], length[:n])
	return size
}

// read reads a message that ends before this one does, and returns its size.
func (c *Codec) read(fill func(*Codec)) int {
	field, size, outer := c.taken, len(c.bytes()), len(c.buf)
	after := c.pos
	c.buf, c.pos, c.taken = c.buf[:after], after-size, 0
	fill(c)
	c.end()
	c.buf, c.pos, c.taken, c.next = c.buf[:outer], after, field, 0
	if err := c.err; err != nil {
		c.err = nil
		c.Fail(err)
	}
	return size
}
