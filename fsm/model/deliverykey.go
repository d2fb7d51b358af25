package model

import (
	"cmp"
	"strconv"
	"strings"
)

// DeliveryKey identifies one integration of one receiver for one group. It is the key of the
// ledger.
type DeliveryKey struct {
	// Group is Alertmanager's group key, "<route key>:<group labels>". If several routes have the
	// same key and receiver, the later ones get the suffix "#2", "#3" and so on, to keep their
	// groups apart.
	Group string `cbor:"1,keyasint,omitempty"`
	// Receiver is the receiver's name.
	Receiver string `cbor:"2,keyasint,omitempty"`
	// Integration consists of the integration's type and a hash of its destination. Its position in
	// the receiver does not matter, so reordering integrations repeats no notification.
	Integration string `cbor:"3,keyasint,omitempty"`
}

// String formats k for logs. The result cannot be parsed.
func (k DeliveryKey) String() string {
	return k.Receiver + "/" + k.Integration + "/" + k.Group
}

// viaSeparator separates the group key from the name of the routed receiver in the result of Via.
const viaSeparator = ` via "`

// Via returns the key of the same group at an escalation or fallback receiver. It differs from the
// key that a direct route to that receiver would have.
func (k DeliveryKey) Via(receiver string) DeliveryKey {
	k.Group, k.Receiver = k.Group+viaSeparator+strconv.Quote(k.Receiver)[1:], receiver
	return k
}

// Routed returns the receiver that the group is routed to, and its group key there. It is the
// inverse of Via.
func (k DeliveryKey) Routed() (receiver, group string) {
	if rest, quoted := strings.CutSuffix(k.Group, `"`); quoted {
		if i := strings.LastIndex(rest, viaSeparator); i >= 0 {
			if name, err := strconv.Unquote(k.Group[i+len(viaSeparator)-1:]); err == nil {
				return name, k.Group[:i]
			}
		}
	}
	return k.Receiver, k.Group
}

// Compare orders keys by group, receiver, integration.
func (k DeliveryKey) Compare(o DeliveryKey) int {
	if c := strings.Compare(k.Group, o.Group); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(k.Receiver, o.Receiver), strings.Compare(k.Integration, o.Integration))
}
