package dispatcher_test

import (
	"strings"
	"testing"
	"time"
)

func TestRouteEdits(t *testing.T) {
	const first = "1 firing a,b; "
	end := func(r *rig) { r.resolve(inDB, inWeb) }
	inTurn := func(r *rig) { r.resolve(inDB); r.until(15 * minute); r.resolve(inWeb) }
	for name, c := range map[string]struct {
		// routes are those after the edit, with R for the receiver.
		routes  string
		happens func(*rig)
		// chat is empty if it is the same as pager.
		pager, chat string
	}{
		"matcher":           {routeTo("R", "db|web|x", ""), inTurn, "1 firing b resolved a; 1 resolved b", ""},
		"moved route":       {"{routes: [" + routeTo("R", "db|web", "") + "]}", end, "1 resolved a,b", ""},
		"without a quorum":  {routeTo("R", ".+", ""), func(r *rig) { partition(3, r.nodes...); end(r) }, "1 resolved a,b", ""},
		"new alert":         {routeTo("R", ".+", ""), func(r *rig) { r.fire("c team=x"); r.until(15 * minute); end(r) }, "1 firing a,b,c; 1 firing c resolved a,b", ""},
		"repeat":            {routeTo("R", ".+", ""), func(r *rig) { r.until(35 * minute); end(r) }, "1 firing a,b; 1 resolved a,b", ""},
		"the next incident": {routeTo("R", ".+", ""), func(r *rig) { end(r); r.until(15 * minute); r.fire(inDB) }, "1 resolved a,b; 2 firing a", ""},
		"two edits":         {routeTo("R", ".+", ""), func(r *rig) { r.edit(""); r.until(15 * minute); end(r) }, "1 resolved a,b", "-"},
		"deleted route":     {"", inTurn, "1 resolved a,b", "-"},
		"split":             {routeTo("R", "db", "") + routeTo("R", "web", ""), inTurn, "1 resolved a,b", "2 resolved a; 3 resolved b"},
		"narrowed":          {routeTo("R", "db", ""), func(r *rig) { r.resolve(inDB) }, "-", "1 resolved a"},
		"regrouped": {
			routeTo("R", "db", "group_by: [team]"), inTurn,
			"2 firing a; 2 resolved a; 1 resolved a,b", "2 firing a; 2 resolved a",
		},
	} {
		for receiver, want := range map[string]string{"pager": c.pager, "chat": c.chat} {
			t.Run(name+"/"+receiver, func(t *testing.T) {
				withRig(t, 3, incidents(routeTo(receiver, "db|web", "")), func(r *rig) {
					r.fire(inDB, inWeb)
					r.until(5 * minute)
					r.edit(strings.ReplaceAll(c.routes, "R", receiver))
					r.until(10 * minute)
					c.happens(r)
					r.until(max(25*minute, time.Since(r.zero)+3*minute))
					if want == "" {
						want = c.pager
					}
					r.expectByKey(strings.TrimSuffix(first+want, "; -"))
				})
			})
		}
	}
}

// A node that starts after an edit, without alerts, finds the former key in the ledger.
func TestRouteEditAcrossRestart(t *testing.T) {
	for name, routes := range map[string]string{"matcher": routeTo("pager", ".+", ""), "deleted": ""} {
		t.Run(name, func(t *testing.T) {
			withRig(t, 1, incidents(routeTo("pager", "db", "")), func(r *rig) {
				r.fire(inDB)
				r.until(5 * minute)
				r.nodes[0].stop()
				r.nodes = nil
				r.add(0, 1).apply(1, incidents(routes))
				r.fire(inDB)
				r.until(10 * minute)
				r.resolve(inDB)
				r.until(15 * minute)
				r.expectByKey("1 firing a; 1 resolved a")
			})
		})
	}
}

// I1: an alert that resolved and fired again while its route was gone is notified again.
func TestRestoredRouteNotifiesAgain(t *testing.T) {
	withRig(t, 3, incidents(routeTo("chat", "db", "")), func(r *rig) {
		r.fire(inDB)
		r.until(5 * minute)
		r.edit("")
		r.resolve(inDB)
		r.until(10 * minute)
		r.fire(inDB)
		r.edit(routeTo("chat", "db", ""))
		r.until(15 * minute)
		r.expectByKey("1 firing a; 1 firing a")
	})
}
