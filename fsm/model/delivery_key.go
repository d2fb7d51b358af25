package model

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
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
	// Integration consists of the integration's type and a hash of its destination. It omits the
	// integration's position in the receiver, so that reordering integrations does not cause
	// duplicate notifications.
	Integration string `cbor:"3,keyasint,omitempty"`
}

// String formats k for logs. The result cannot be parsed.
func (k DeliveryKey) String() string {
	return k.Receiver + "/" + k.Integration + "/" + k.Group
}

// viaSeparator separates the group key from the name of the routed receiver in the result of Via.
const viaSeparator = ` via "`

// Via returns the key under which k's group is notified at an escalation or fallback receiver. The
// key includes the original receiver's name, so that it cannot collide with the key of a direct
// route to the same receiver.
func (k DeliveryKey) Via(receiver string) DeliveryKey {
	k.Group, k.Receiver = k.Group+viaSeparator+strconv.Quote(k.Receiver)[1:], receiver
	return k
}

// Routed is the inverse of Via. It returns the receiver that the group was originally routed to,
// and the original group key.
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

// Under returns the key that the same integration has if its group uses another ledger key.
func (k DeliveryKey) Under(ledgerKey string) DeliveryKey {
	_, group := k.Routed()
	k.Group = ledgerKey + k.Group[len(group):]
	return k
}

// GroupID returns the ID of a group for use in URLs. The ID is a cryptographic hash, because
// acknowledgement links use it: a sender of alerts must not be able to craft a group that has
// another group's ID.
func GroupID(receiver, ledgerKey string) string {
	sum := sha256.Sum256(append(append(append(make([]byte, 0, 256), receiver...), 0xff), ledgerKey...))
	return hex.EncodeToString(sum[:8])
}

// Compare orders keys by group, receiver, integration.
func (k DeliveryKey) Compare(o DeliveryKey) int {
	if c := strings.Compare(k.Group, o.Group); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(k.Receiver, o.Receiver), strings.Compare(k.Integration, o.Integration))
}
