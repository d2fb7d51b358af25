package model

import "strconv"

// MatchType is the operator of a matcher.
type MatchType uint8

// The operators are those of Alertmanager.
const (
	MatchEqual MatchType = iota
	MatchNotEqual
	MatchRegexp
	MatchNotRegexp
)

// String returns the operator's symbol.
func (t MatchType) String() string {
	switch t {
	case MatchEqual:
		return "="
	case MatchNotEqual:
		return "!="
	case MatchRegexp:
		return "=~"
	case MatchNotRegexp:
		return "!~"
	default:
		return "?"
	}
}

// Matcher is a label matcher in uncompiled form. The state machine never compiles it, so a change
// in the regexp library cannot make nodes diverge.
type Matcher struct {
	Type  MatchType `cbor:"1,keyasint,omitempty"`
	Name  string    `cbor:"2,keyasint,omitempty"`
	Value string    `cbor:"3,keyasint,omitempty"`
}

// String formats m as in a configuration file, with its value quoted.
func (m Matcher) String() string { return m.Name + m.Type.String() + strconv.Quote(m.Value) }
