package wire

import "iter"

// Item is an encoded value. Number is its value if it is a positive integer. Bytes is its content if it is
// a string, and its encoding if it is a struct.
type Item struct {
	Number uint64
	Bytes  []byte
}

// Skim yields the fields of an encoded struct by number. It is ten times as fast as Decode, but checks
// nothing: for damaged data, it yields wrong fields.
func Skim(b []byte) iter.Seq2[uint64, Item] {
	return func(yield func(uint64, Item) bool) {
		for _, _, rest := cutHead(b); len(rest) > 0; {
			var key, value Item
			key, rest = cutItem(rest)
			value, rest = cutItem(rest)
			if !yield(key.Number, value) {
				return
			}
		}
	}
}

// The major types of CBOR whose head is followed by content.
const majorBytes, majorText, majorArray, majorMap = 2, 3, 4, 5

func cutItem(b []byte) (_ Item, rest []byte) {
	major, n, rest := cutHead(b)
	switch length := min(n, uint64(len(rest))); major {
	case majorBytes, majorText:
		return Item{Bytes: rest[:length]}, rest[length:]
	case majorMap:
		length *= 2
		fallthrough
	case majorArray:
		for ; length > 0 && len(rest) > 0; length-- {
			_, rest = cutItem(rest)
		}
	}
	return Item{n, b[:len(b)-len(rest)]}, rest
}

// cutHead returns the type of the first item, and its value or length. See RFC 8949, section 3.
func cutHead(b []byte) (major byte, n uint64, rest []byte) {
	if len(b) == 0 {
		return 0, 0, nil
	}
	major, n, rest = b[0]>>5, uint64(b[0]&31), b[1:]
	if n >= 24 {
		size := min(1<<(n-24), len(rest))
		for n = 0; size > 0; size-- {
			n, rest = n<<8|uint64(rest[0]), rest[1:]
		}
	}
	return major, n, rest
}
