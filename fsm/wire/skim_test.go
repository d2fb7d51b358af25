package wire_test

import (
	"testing"

	"tocsin/fsm/wire"
)

// Skim reads records that a disk may have damaged.
func FuzzSkim(f *testing.F) {
	whole := wire.Encode(map[int]any{1: 1 << 40, 2: "text", 3: map[int]any{1: []int{1, -2}}, 300: true})
	for i := range whole {
		f.Add(whole[:i])
		f.Add(append(whole[:i:i], 0xbb, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		size := 0
		for _, value := range wire.Skim(b) {
			size += len(value.Bytes)
		}
		if size > len(b) {
			t.Errorf("%x has fields of %d bytes", b, size)
		}
	})
}
