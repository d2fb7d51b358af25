package regroup_test

import (
	"encoding/base64"
	"fmt"
	"testing"

	"tocsin/fsm/model"
)

// listed records that max_alerts has kept all other alerts out of the message.
func listed(alerts string) func(*model.Entry) {
	return func(e *model.Entry) {
		raw, _ := set(alerts).MarshalBinary()
		e.Data = append(e.Data, model.Datum{Key: "tocsin.open.listed", Kind: model.DatumStr, Str: base64.RawStdEncoding.EncodeToString(raw)})
	}
}

func TestInherit(t *testing.T) {
	type result struct{ must, maybe, resolved, renotify string }
	for name, c := range map[string]struct {
		scene
		isOnCall bool
		want     result
	}{
		"a moved alert counts as notified": {
			scene: scene{integration: chat, firing: "ad", ledger: ledger{sent(formerKey, "ab", to("now"))}},
			want:  result{must: "a"},
		},
		"merged groups": {
			scene: scene{integration: webhook, firing: "abc", ledger: ledger{sent(olderKey, "a"), sent(formerKey, "b"), sent(ownKey, "c")}},
			want:  result{must: "abc"},
		},
		"an alert that has fired again": {
			scene: scene{integration: webhook, firing: "ab", refired: "b", ledger: ledger{sent(formerKey, "ab")}},
			want:  result{must: "a"},
		},
		"the own entry takes precedence": {
			scene: scene{integration: webhook, firing: "ab", ledger: ledger{sent(formerKey, "ab"), sent(ownKey, "", maybe("a"), resolved("b"))}},
			want:  result{maybe: "a", resolved: "b"},
		},
		"an alert that is still routed to the former group": {
			scene: scene{integration: webhook, routes: "a>r a|b|c>r", firing: "ab", ledger: ledger{sent(formerKey, "ab")}},
			want:  result{must: "a"},
		},
		"forwarding inherits nothing": {
			scene: scene{integration: forward, firing: "a", ledger: ledger{sent(formerKey, "a")}},
		},
		"the new group resolves an alert at a webhook": {
			scene: scene{integration: webhook, resolved: "ab", ledger: ledger{sent(formerKey, "a", resolved("b"))}},
			want:  result{must: "a", resolved: "b"},
		},
		"an incident is resolved under its former key": {
			scene: scene{resolved: "a", ledger: ledger{sent(formerKey, "a", to("now"))}},
			want:  result{resolved: "a"},
		},
		"a moved alert needs an incident of its own": {
			scene: scene{firing: "a", ledger: ledger{sent(formerKey, "a", to("now"))}},
			want:  result{must: "a", renotify: "a"},
		},
		"also at a webhook": {
			scene: scene{integration: webhook, firing: "a", ledger: ledger{sent(formerKey, "a", to("now"))}},
			want:  result{must: "a", renotify: "a"},
		},
		"but an upgrade pages no one": {
			scene: scene{firing: "a", ledger: ledger{sent(formerKey, "a")}},
			want:  result{must: "a"},
		},
		"a new recipient": {
			scene: scene{integration: chat, firing: "a", resolved: "b", ledger: ledger{sent(formerKey, "ab", to("before"))}},
			want:  result{must: "ab", renotify: "a"},
		},
		"a split makes room for a truncated alert": {
			scene: scene{integration: webhook, firing: "ab", ledger: ledger{sent(formerKey, "abc", listed("b"))}},
			want:  result{must: "ab", renotify: "a"},
		},
		"an alert in doubt is not inherited": {
			scene: scene{firing: "a", ledger: ledger{sent(formerKey, "", maybe("a"))}},
		},
		"except by the member on call": {
			scene: scene{firing: "a", ledger: ledger{sent(formerKey, "", maybe("a"))}}, isOnCall: true,
			want: result{maybe: "a"},
		},
	} {
		g, i := c.group(t)
		i.IsOnCall = c.isOnCall
		e, renotify := g.Inherit(i, g.Known(i.Key))
		if got := (result{names(e.Must), names(e.Maybe), names(e.Resolved), names(renotify)}); got != c.want {
			t.Errorf("%s: Inherit() = %+v, want %+v", name, got, c.want)
		}
	}
}

// An edit restarts neither the repeat interval nor an escalation.
func TestInheritKeepsTimes(t *testing.T) {
	former := sent(formerKey, "a", func(e *model.Entry) { e.Opened, e.TimerStart = 1500, 1600 })
	for want, own := range map[string]model.Entry{"2000 1500 1600": sent(ownKey, "", at(0)), "2500 0 0": sent(ownKey, "b", at(2500))} {
		g, i := scene{firing: "ab", ledger: ledger{former, own}}.group(t)
		e, _ := g.Inherit(i, g.Known(i.Key))
		if got := fmt.Sprint(int64(e.Stamp), int64(e.Opened), int64(e.TimerStart)); got != want {
			t.Errorf("with own alerts %q: the times are %s, want %s", names(own.Must), got, want)
		}
	}
}

func TestRenotifications(t *testing.T) {
	for name, c := range map[string]struct {
		scene
		onlyTimedOut bool
		want         string
	}{
		"the same address":          {scene: scene{firing: "a", ledger: ledger{sent(ownKey, "a", to("now"))}}},
		"another address":           {scene: scene{firing: "ad", muted: "b", ledger: ledger{sent(ownKey, "ab", to("before"))}}, want: "a"},
		"an unknown address":        {scene: scene{firing: "a", ledger: ledger{sent(ownKey, "a")}}},
		"a node that lacks an edit": {scene: scene{firing: "a", ledger: ledger{sent(ownKey, "a", to("later"), at(editedAt+1))}}},
		"a dead man's switch":       {scene: scene{firing: "a", ledger: ledger{sent(ownKey, "a", to("before"))}}, onlyTimedOut: true},

		"truncated, and then split":  {scene: scene{key: formerKey, firing: "a", ledger: ledger{sent(formerKey, "ab", listed("b"))}}, want: "a"},
		"truncated, but not split":   {scene: scene{key: formerKey, firing: "ab", ledger: ledger{sent(formerKey, "ab", listed("b"))}}},
		"truncated after the edit":   {scene: scene{key: formerKey, firing: "a", ledger: ledger{sent(formerKey, "ab", listed("b"), at(editedAt+1))}}},
		"truncated on the own route": {scene: scene{firing: "a", ledger: ledger{sent(ownKey, "ab", listed("b"))}}},
	} {
		g, i := c.group(t)
		g.OnlyTimedOut = c.onlyTimedOut
		if got := names(g.Renotifications(i.Key, new(g.Known(i.Key)))); got != c.want {
			t.Errorf("%s: Renotifications() = %q, want %q", name, got, c.want)
		}
	}
}
