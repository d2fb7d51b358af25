package notify

import (
	"cmp"
	"strconv"
	"strings"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/text/wording"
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

// DisplayName returns the name that the web UI, reports and commands show for a public name: "Webhook" for
// "webhook[0]", "Webhook 2" for "webhook[1]", and "Webhook (former)" if it has no position.
func DisplayName(public string) string {
	kind, rest, _ := strings.Cut(public, "[")
	name := cmp.Or(catalog.Lookup(kind).DisplayName, wording.Capitalize(kind), "Integration")
	switch position, err := strconv.Atoi(strings.TrimSuffix(rest, "]")); {
	case err != nil:
		return name + " (former)"
	case position > 0:
		return name + " " + strconv.Itoa(position+1)
	default:
		return name
	}
}

// DisplayNameOf is DisplayName with the receiver, as in "Webhook 2 of ops".
func DisplayNameOf(receiver, public string) string { return DisplayName(public) + " of " + receiver }
