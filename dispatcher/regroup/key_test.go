package regroup_test

import (
	"testing"

	"tocsin/dispatcher/regroup"
	"tocsin/fsm/model"
)

type ledger = []model.Entry

func TestChooseKey(t *testing.T) {
	// These routes put a new one for the alert a before the former route.
	const inserted, insertedKey = "a>r a|b|c>r", `{}/{alertname=~"a"}:{}`
	imported := func(e *model.Entry) { e.Must = model.AlertSet{labelsOf('a').ImportedHash()} }
	closer := func(integration, alert string) map[model.DeliveryKey]string {
		return map[model.DeliveryKey]string{{Group: ownKey, Receiver: "old", Integration: integration}: alert}
	}
	for name, c := range map[string]struct {
		scene
		want string
	}{
		"an open incident continues":         {scene{firing: "a", ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"also with a new alert":              {scene{firing: "ad", ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"also if the alert is in doubt":      {scene{firing: "a", ledger: ledger{sent(formerKey, "", maybe("a"))}}, formerKey},
		"also if Alertmanager has opened it": {scene{firing: "a", ledger: ledger{sent(formerKey, "", imported)}}, formerKey},
		"also to resolve it":                 {scene{resolved: "a", ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"an incident of other alerts":        {scene{firing: "a", ledger: ledger{sent(formerKey, "b")}}, ownKey},
		"a resolved incident":                {scene{key: formerKey, firing: "a", ledger: ledger{sent(formerKey, "", resolved("a"))}}, ownKey},
		"the own key has the alert too":      {scene{firing: "a", ledger: ledger{sent(formerKey, "a"), sent(ownKey, "a")}}, ownKey},
		"the first former key":               {scene{firing: "a", ledger: ledger{sent(olderKey, "a"), sent(formerKey, "a")}}, olderKey},
		"unless the group has chosen":        {scene{key: formerKey, firing: "a", ledger: ledger{sent(olderKey, "a"), sent(formerKey, "a")}}, formerKey},

		"a split":                           {scene{routes: "a>r b>r", firing: "a", elsewhere: "b", ledger: ledger{sent(formerKey, "ab")}}, insertedKey},
		"a split between receivers":         {scene{routes: "a>r b>other", firing: "a", elsewhere: "b", ledger: ledger{sent(formerKey, "ab")}}, formerKey},
		"a split from an alert that's gone": {scene{routes: "a>r b>r", firing: "a", ledger: ledger{sent(formerKey, "ab")}}, formerKey},

		"the former route is idle":           {scene{routes: inserted, firing: "a", ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"the former route has a group":       {scene{routes: inserted, firing: "a", elsewhere: "b", ledger: ledger{sent(formerKey, "a")}}, insertedKey},
		"that route has another receiver":    {scene{routes: "a>r a|b|c>other", firing: "a", elsewhere: "b", ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"that route's incident was resolved": {scene{routes: inserted, firing: "a", ledger: ledger{sent(formerKey, "", maybe("a"))}}, insertedKey},

		"a new alert beside a muted one must page": {scene{firing: "d", muted: "a", ledger: ledger{sent(formerKey, "a")}}, ownKey},
		"also at a webhook":                        {scene{firing: "d", muted: "a", integration: webhook, ledger: ledger{sent(formerKey, "a")}}, ownKey},
		"a chat gets that alert under any key":     {scene{firing: "d", muted: "a", integration: chat, ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"a muted alert alone":                      {scene{muted: "a", ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"a new alert beside a resolved one":        {scene{firing: "d", resolved: "a", ledger: ledger{sent(formerKey, "a")}}, formerKey},

		"a later message under the own key":  {scene{firing: "a", ledger: ledger{sent(formerKey, "a"), sent(ownKey, "", at(sentAt+1), to("now"))}}, ownKey},
		"an earlier message under that key":  {scene{firing: "a", ledger: ledger{sent(formerKey, "a"), sent(ownKey, "", at(sentAt-1), to("now"))}}, formerKey},
		"resolved later under another key":   {scene{firing: "a", ledger: ledger{sent(formerKey, "a"), sent(olderKey, "", resolved("a"), at(sentAt+1))}}, ownKey},
		"resolved earlier under another key": {scene{firing: "a", ledger: ledger{sent(formerKey, "a"), sent(olderKey, "", resolved("a"), at(sentAt-1))}}, formerKey},

		"rerouted alerts have an incident under the own key": {scene{firing: "a", rerouted: closer(pager, "b"), ledger: ledger{sent(formerKey, "a")}}, ownKey},
		"that incident is at a webhook":                      {scene{firing: "a", integration: webhook, rerouted: closer(webhook, "b"), ledger: ledger{sent(formerKey, "a")}}, ownKey},
		"that incident is at another service":                {scene{firing: "a", rerouted: closer("pagerduty/2", "b"), ledger: ledger{sent(formerKey, "a")}}, formerKey},
		"that incident is for the group's own alert":         {scene{firing: "a", rerouted: closer(pager, "a"), ledger: ledger{sent(formerKey, "a")}}, formerKey},
	} {
		g, i := c.group(t)
		if got := g.ChooseKey([]regroup.Integration{i}); got != c.want {
			t.Errorf("%s: ChooseKey() = %s, want %s", name, got, c.want)
		}
	}
}
