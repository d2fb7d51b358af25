package config_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// identitiesOf returns the identities of a receiver with the given integration lists, in order.
func identitiesOf(t *testing.T, lists string) []string {
	t.Helper()
	c := load(t, "global: {smtp_smarthost: 'm.example:25', smtp_from: a@example.com, opsgenie_api_key: k}\n"+
		"route: {receiver: r}\nreceivers:\n  - name: r\n"+lists)
	var out []string
	for _, i := range c.Receivers["r"].Integrations {
		out = append(out, i.Identity())
	}
	return out
}

func emailConfigs(to ...string) string {
	var b strings.Builder
	b.WriteString("    email_configs:\n")
	for _, a := range to {
		fmt.Fprintf(&b, "      - %s\n", a)
	}
	return b.String()
}

func TestIdentityIgnoresPosition(t *testing.T) {
	a, b, c := "{to: a@example.com}", "{to: b@example.com}", "{to: c@example.com}"
	first := identitiesOf(t, emailConfigs(a, b, c))
	second := identitiesOf(t, emailConfigs(c, a, b))
	if want := []string{first[2], first[0], first[1]}; !slices.Equal(second, want) {
		t.Errorf("identities after reordering = %v, want %v", second, want)
	}
	third := identitiesOf(t, emailConfigs(b))
	if third[0] != first[1] {
		t.Errorf("identity without the other integrations = %v, want %v", third[0], first[1])
	}
	if first[0] == first[1] || first[1] == first[2] {
		t.Errorf("different receivers have equal identities: %v", first)
	}
}

// Changes that do not affect the destination do not change the identity.
func TestIdentityIsStable(t *testing.T) {
	base := identitiesOf(t, emailConfigs("{to: a@example.com, headers: {X: y}, auth_password: one}"))
	for _, same := range []string{
		"{to: a@example.com, headers: {X: z}}",
		"{to: a@example.com, smarthost: 'other.example:25', headers: {X: y}}",
		`{headers: {"X": 'y'}, to: "a@example.com", auth_password: one}`,
		"{to: a@example.com, headers: {X: y}, auth_password: two}",
		"{to: a@example.com, headers: {X: y}, send_resolved: true}",
		"{to: a@example.com, headers: {X: y}, html: '{{ .Status }}'}",
		"{to: a@example.com, headers: {X: y}, tls_config: {insecure_skip_verify: true}}",
	} {
		if got := identitiesOf(t, emailConfigs(same)); got[0] != base[0] {
			t.Errorf("%s has the identity %s, want %s", same, got[0], base[0])
		}
	}
	withYes, withTrue := identitiesOf(t, emailConfigs("{to: a@example.com, require_tls: yes}")), identitiesOf(t, emailConfigs("{to: a@example.com, require_tls: true}"))
	if withYes[0] != withTrue[0] {
		t.Errorf("identities for \"yes\" and \"true\" = %v and %v, want them equal", withYes, withTrue)
	}
	for _, entry := range []string{
		"{to: b@example.com, headers: {X: y}}",
		"{to: '{{ .CommonLabels.owner }}'}",
	} {
		if got := identitiesOf(t, emailConfigs(entry)); got[0] == base[0] {
			t.Errorf("%s has the identity %s, want one that differs from the base's", entry, got[0])
		}
	}
}

// Secret URLs distinguish integrations without appearing in their identities.
func TestIdentityOfAddresses(t *testing.T) {
	a, b := "    webhook_configs: [{url: 'http://x.example/a'}]\n", "    webhook_configs: [{url: 'http://x.example/b'}]\n"
	if identitiesOf(t, a)[0] == identitiesOf(t, b)[0] {
		t.Error("two different URLs have the same identity")
	}
	both := identitiesOf(t, "    webhook_configs: [{url: 'http://x.example/b'}, {url: 'http://x.example/a'}]\n")
	if both[0] != identitiesOf(t, b)[0] || both[1] != identitiesOf(t, a)[0] {
		t.Errorf("identities in one receiver = %v, want the same as in separate receivers", both)
	}
}

// Integrations that differ only in secrets are distinguished by a hash, regardless of their order.
// Identical ones are numbered.
func TestIdentitiesWithSameDestination(t *testing.T) {
	list := func(keys ...string) string {
		var b strings.Builder
		b.WriteString("    pagerduty_configs:\n")
		for _, k := range keys {
			fmt.Fprintf(&b, "      - routing_key: %s\n", k)
		}
		return b.String()
	}
	ab, ba := identitiesOf(t, list("hush-a", "hush-b")), identitiesOf(t, list("hush-b", "hush-a"))
	if ab[0] == ab[1] || ab[0] != ba[1] || ab[1] != ba[0] {
		t.Errorf("identities = %v, and in reverse order %v; want two distinct identities that follow their keys", ab, ba)
	}
	same := identitiesOf(t, list("hush-a", "hush-a"))
	if same[1] != same[0]+"#2" {
		t.Errorf("identities of identical integrations = %v, want the suffix #2 on the second", same)
	}
}
