package notify

import (
	"strconv"
	"strings"
)

// PublicName returns the name under which API clients and logs know an integration: its type and its
// position in the file, such as "webhook[0]". The identity must not be shown, because a guess at the
// integration's URL can be tested against it.
//
// current holds the identities of the receiver's integrations, in their order. An integration that is no
// longer among them has no position.
func PublicName(current []string, identity string) string {
	kind, _, _ := strings.Cut(identity, "/")
	position := 0
	for _, other := range current {
		if other == identity {
			return publicName(kind, position)
		}
		if otherKind, _, _ := strings.Cut(other, "/"); otherKind == kind {
			position++
		}
	}
	return kind
}

// PublicName returns the integration's name, as the function PublicName does.
func (i *Integration) PublicName() string { return publicName(i.Name(), i.Index()) }

func publicName(kind string, position int) string { return kind + "[" + strconv.Itoa(position) + "]" }
