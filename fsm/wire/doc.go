// Package wire encodes the messages in the Raft log, on disk and between nodes.
//
// The encoding is CBOR in its core deterministic form (RFC 8949, section 4.2.1), so equal values
// have equal bytes on every node and in every release (I5; see `tocsin help invariants`). Struct
// fields are numbered:
//
//	type Expiry struct {
//		Key   DeliveryKey `cbor:"1,keyasint"`
//		Token Token       `cbor:"2,keyasint,omitzero"`
//	}
//
// Use omitzero for pointers and arrays, no option for structs, and omitempty for everything else,
// so that empty and nil slices encode alike. Never change the number or meaning of a field, and
// never reuse the number of a deleted one. [Decode] rejects unknown fields, because a node that
// skipped one would apply a different command than its peers.
package wire
