package regroup_test

import (
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/regroup"
	"tocsin/fsm/model"
)

// An entry from before fingerprints shows no address, so only a change that this node has seen counts.
func TestAddressBookRemembersChanges(t *testing.T) {
	for name, c := range map[string]struct {
		digests []string
		want    bool
	}{
		"no change":                   {[]string{"now", "now"}, false},
		"a change":                    {[]string{"before", "now"}, true},
		"a change and a later reload": {[]string{"before", "now", "now"}, true},
		"a file appears":              {[]string{"", "now"}, false},
		"a file returns":              {[]string{"now", "", "now"}, false},
		"another file returns":        {[]string{"before", "", "now"}, true},
	} {
		var book regroup.AddressBook
		for _, digest := range c.digests {
			book = book.Updated(map[model.DeliveryKey]config.Address{{Receiver: "r", Integration: pager}: addressOf(digest)}, editedAt)
		}
		g, i := scene{firing: "a", ledger: ledger{sent(ownKey, "a")}}.group(t)
		g.Addresses = func() regroup.AddressBook { return book }
		if got := g.IsReaddressed(i.Key, new(g.Known(i.Key))); got != c.want {
			t.Errorf("%s: IsReaddressed() = %t, want %t", name, got, c.want)
		}
	}
}

func TestSameRecipient(t *testing.T) {
	g, i := scene{}.group(t)
	for name, c := range map[string]struct {
		integration string
		last        model.Entry
		want        bool
	}{
		"a renamed receiver":  {pager, sent(formerKey, "a", to("now")), true},
		"another address":     {pager, sent(formerKey, "a", to("before")), false},
		"an unknown address":  {pager, sent(formerKey, "a"), false},
		"another destination": {"pagerduty/2", sent(formerKey, "a", to("now")), false},
	} {
		c.last.Key.Receiver, c.last.Key.Integration = "old", c.integration
		if got := g.SameRecipient(i.Key, &c.last); got != c.want {
			t.Errorf("%s: SameRecipient() = %t, want %t", name, got, c.want)
		}
	}
}
