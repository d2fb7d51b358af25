package model

// Datum is a value that an integration keeps between notifications, such as the timestamp of the
// Slack message that it edits.
type Datum struct {
	Key string `cbor:"1,keyasint,omitempty"`
	// Kind selects which of Str, Int and Float is set.
	Kind  DatumKind `cbor:"2,keyasint,omitempty"`
	Str   string    `cbor:"3,keyasint,omitempty"`
	Int   int64     `cbor:"4,keyasint,omitempty"`
	Float float64   `cbor:"5,keyasint,omitempty"`
}

// DatumKind identifies the field of a Datum that holds its value.
type DatumKind uint8

// The kinds match those of Alertmanager's notification log.
const (
	DatumStr DatumKind = iota
	DatumInt
	DatumFloat
)

// Data holds the values that an integration keeps between notifications, sorted by unique key.
type Data []Datum

// MaxDataBytes limits the total size of the keys and strings in a Data.
const MaxDataBytes = 16 << 10

// Size returns the total size of the keys and strings in d, in bytes.
func (d Data) Size() (size int) {
	for _, x := range d {
		size += len(x.Key) + len(x.Str)
	}
	return size
}
