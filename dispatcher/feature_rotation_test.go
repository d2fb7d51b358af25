package dispatcher_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// rotationConfig returns a configuration in which ann hands over to bob after 20 minutes, and bob to
// ann an hour later. ops holds more keys for the rotation "ops", and others more policies.
func rotationConfig(ops, others string) string {
	yaml := "route: {receiver: ops, group_wait: 10s, group_interval: 2m, repeat_interval: 4h}\nreceivers:\n- {name: ops}\n- {name: second}\n"
	for _, name := range []string{"ann", "bob", "cem", "ann-phone", "bob-phone", "leads"} {
		yaml += "- {name: " + name + ", webhook_configs: [{url: 'http://localhost/'}]}\n"
	}
	const schedule = "start: 2000-01-01 00:20, shift: 1h, zone: Europe/Berlin"
	return yaml + tocsinSeparator + "receivers:\n" +
		"  second: {rotation: {members: [bob, cem], " + schedule + "}}\n" +
		"  ops: {rotation: {members: [ann, bob], " + schedule + "}, " + ops + "}\n  " + others
}

// overrides holds the overrides of the rotation "ops". If only is set, the other nodes don't see them.
type overrides struct {
	all  atomic.Pointer[[]*model.Override]
	only model.NodeID
}

func (o *overrides) Of(rotation string) []*model.Override {
	if all := o.all.Load(); all != nil && rotation == "ops" {
		return *all
	}
	return nil
}

func (o *overrides) use(opts *dispatcher.Options) {
	if o.only == "" || o.only == opts.Node {
		opts.Overrides = o
	}
}

// put puts a member on call from now until t0+until.
func (o *overrides) put(tc *testCluster, member string, until time.Duration) {
	now := model.MillisOf(time.Now())
	o.all.Store(&[]*model.Override{{ID: "1", Rotation: "ops", Member: member, From: now, At: now, Until: model.MillisOf(tc.t0.Add(until))}})
	for _, n := range tc.nodes {
		n.OverridesChanged()
	}
}

func TestRotation(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	const (
		toLeads  = "escalate: [{after: 15m, to: leads}]"
		toPhones = "ann: {escalate: [{after: 5m, to: ann-phone}]}\n  bob: {escalate: [{after: 5m, to: bob-phone}]}"
		first    = "10s ann firing a,b"
		handover = "20m0s bob firing a,b"
	)
	type scene struct {
		*testCluster
		acks      *acks
		overrides *overrides
		yaml      string
	}
	breaks := func(receiver string) func(scene) {
		return func(s scene) { s.breakReceiver(receiver, 0, 3*time.Hour, failsWith("503")) }
	}
	reload := func(s scene, rev uint64, yaml string) {
		s.ledger.setConfig(rev)
		for _, n := range s.nodes {
			n.apply(rev, yaml)
		}
	}
	for name, c := range map[string]struct {
		ops, others string
		happens     func(scene) // from 5s on
		want        []string
	}{
		"a former member gets only the last resolved notification": {"", "", func(s scene) {
			s.sleepUntil(25 * minute)
			s.fire("c")
			s.resolve("a")
			s.sleepUntil(29 * minute)
			s.resolve("b")
		}, []string{first, handover, "26m0s bob firing b,c resolved a", "30m0s ann resolved b", "30m0s bob firing c resolved b"}},
		"a former member's incident is resolved while muted": {"", "ann: {resolve_muted: true}", func(s scene) {
			s.sleepUntil(25 * minute)
			s.silences.put("s", "b", time.Now(), s.t0.Add(time.Hour))
			s.sleepUntil(27 * minute)
			s.resolve("a", "b")
		}, []string{first, handover, "28m0s ann resolved a", "28m0s bob resolved a", "30m0s ann resolved b", "30m0s bob resolved b"}},
		"an acknowledgement outlasts the handover": {"escalate: [{after: 8m, to: leads}]", "", func(s scene) {
			s.sleepUntil(3 * minute)
			s.acks.set(s.acks.recordFor(s.testCluster, 26*minute, "a", "b"))
		}, []string{first, "30m0s bob firing a,b", "38m0s leads firing a,b"}},
		"an acknowledged alert keeps the group firing for the member": {"", "", func(s scene) {
			s.sleepUntil(minute)
			s.fire("c")
			s.acks.set(s.acks.recordFor(s.testCluster, time.Hour, "a", "b", "c"))
			s.resolve("a", "b")
		}, []string{first, "2m10s ann firing c resolved a,b"}},
		"the member on call is reminded": {"escalate: [{after: 8m, to: leads}]", "", func(s scene) {
			s.sleepUntil(3 * minute)
			s.acks.set(s.acks.recordFor(s.testCluster, 4*minute, "a", "b"))
		}, []string{first, "8m10s ann firing a,b", "16m10s leads firing a,b", handover}},
		"a handover does not delay an escalation": {"escalate: [{after: 25m, to: leads}]", "", func(s scene) {
			s.sleepUntil(23 * minute)
			s.restartAll(s.yaml)
		}, []string{first, handover, "25m10s leads firing a,b"}},
		"own steps count from the handover": {"", toPhones, func(s scene) {
			s.sleepUntil(23 * minute)
			s.restartAll(s.yaml)
		}, []string{first, "5m10s ann-phone firing a,b", handover, "25m0s bob-phone firing a,b"}},
		"own steps of an unreachable member": {"", toPhones, breaks("bob"), []string{first, "5m10s ann-phone firing a,b", "25m0s bob-phone firing a,b"}},
		"own steps count from a reload that changes the member": {"", toPhones, func(s scene) {
			s.sleepUntil(10 * minute)
			s.restartAll(strings.Replace(s.yaml, "[ann, bob]", "[bob, ann]", 1), s.acks.use)
			s.sleepUntil(17 * minute)
			s.acks.set(s.acks.recordFor(s.testCluster, time.Hour, "a", "b"))
		}, []string{first, "5m10s ann-phone firing a,b", "10m0s bob firing a,b", "15m0s bob-phone firing a,b"}},
		"a reload that brings a member back": {"", "", func(s scene) {
			for i, yaml := range []string{strings.Replace(s.yaml, "[ann, bob]", "[bob, ann]", 1), s.yaml, s.yaml} {
				s.sleepUntil(time.Duration(i+1) * 5 * minute)
				reload(s, uint64(i+2), yaml)
			}
		}, []string{first, "5m0s bob firing a,b", "10m0s ann firing a,b", handover}},
		"a second rotation": {"escalate: [{after: 15m, to: second}]", "", func(scene) {}, []string{first, "15m10s bob firing a,b", handover, "20m0s cem firing a,b"}},
		"a reload that removes the member": {"escalate: [{after: 25m, to: leads}]", "ann: {resolve_muted: true}", func(s scene) {
			s.sleepUntil(10*minute + 10*sec) // the group then never ticks together with ann's closer
			reload(s, 2, strings.Replace(s.yaml, "[ann, bob]", "[cem, bob]", 1))
			s.sleepUntil(29 * minute)
			s.resolve("a", "b")
		}, []string{
			first, "10m10s cem firing a,b", handover, "25m10s leads firing a,b",
			"29m10s bob resolved a,b", "29m10s cem resolved a,b", "29m10s leads resolved a,b", "29m30s ann resolved a,b",
		}},
		"a plain receiver for a while": {"", "", func(s scene) {
			s.sleepUntil(5 * minute)
			reload(s, 2, strings.Replace(s.yaml, "  ops: {rotation", "  leads: {rotation", 1))
			s.fire("c")
			s.sleepUntil(10 * minute)
			reload(s, 3, s.yaml)
		}, []string{first, "10m0s ann firing a,b,c", "20m0s bob firing a,b,c"}},
		"a fallback to a rotation": {"fallback: {after: 5m, to: second}", "", func(s scene) {
			breaks("ann")(s)
			s.overrides.put(s.testCluster, "ann", time.Hour)
		}, []string{"5m10s bob firing a,b", "20m0s cem firing a,b"}},
		"an escalation to the former member": {"escalate: [{after: 25m, to: second}]", "", func(s scene) {
			s.restartAll(strings.Replace(s.yaml, "[bob, cem]", "[cem, ann]", 1))
			s.sleepUntil(21 * minute)
			s.resolve("a")
		}, []string{first, handover, "22m0s bob firing b resolved a", "25m10s ann firing b"}},
		"a removed member who is second": {"escalate: [{after: 15m, to: second}]", "", func(s scene) {
			s.sleepUntil(minute)
			s.acks.set(s.acks.recordFor(s.testCluster, time.Hour, "a", "b"))
			reload(s, 2, strings.NewReplacer("[ann, bob]", "[bob]", "[bob, cem]", "[ann]").Replace(s.yaml))
			s.sleepUntil(5 * minute)
			s.resolve("a")
		}, []string{first}},
		"an escalation to the former member, who has long been second": {"escalate: [{after: 8m, to: second}]", "", func(s scene) {
			s.restartAll(strings.Replace(s.yaml, "[bob, cem]", "[ann]", 1), s.overrides.use)
			s.sleepUntil(3 * minute)
			s.overrides.put(s.testCluster, "bob", time.Hour)
		}, []string{first, "3m0s bob firing a,b", "8m10s ann firing a,b", "20m0s ann firing a,b"}},
		"the second line covers for the first": {"escalate: [{after: 8m, to: second}]", "", func(s scene) {
			s.overrides.put(s.testCluster, "bob", 15*minute)
		}, []string{"10s bob firing a,b", "8m10s cem firing a,b", "15m0s ann firing a,b", "15m0s bob firing a,b", handover, "20m0s cem firing a,b"}},
		"an escalation to the first line itself":  {"escalate: [{after: 7m, to: ann}]", "", func(scene) {}, []string{first, "7m10s ann firing a,b", handover}},
		"the rotation's fallback":                 {"fallback: {after: 5m, to: leads}", "", breaks("bob"), []string{first, "25m0s leads firing a,b"}},
		"a member's fallback ends with the shift": {"", "ann: {fallback: {after: 21m, to: leads}}", breaks("ann"), []string{handover}},
		"a member's fallback":                     {"", "ann: {fallback: {after: 5m, to: leads}}", breaks("ann"), []string{"5m10s leads firing a,b", handover}},
		"an override, and its end": {toLeads, "", func(s scene) {
			s.sleepUntil(3 * minute)
			s.overrides.put(s.testCluster, "bob", 10*minute)
		}, []string{first, "3m0s bob firing a,b", "10m0s ann firing a,b", "15m10s leads firing a,b", handover}},
	} {
		t.Run(name, func(t *testing.T) {
			s := scene{acks: &acks{}, overrides: &overrides{}, yaml: rotationConfig(c.ops, c.others)}
			withCluster(t, 3, s.yaml, func(tc *testCluster) {
				s.testCluster = tc
				tc.fire("a", "b")
				tc.sleepUntil(5 * time.Second)
				c.happens(s)
				tc.sleepUntil(44 * minute)
				tc.sortNotifications()
				tc.expect(c.want...)
			}, s.acks.use, s.overrides.use)
		})
	}
}

func TestMemberOnCallIsNotAnEscalation(t *testing.T) {
	withCluster(t, 1, rotationConfig("escalate: [{after: 15m, to: second}]", ""), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(21 * minute)
		tc.sortNotifications()
		for i, n := range tc.notifications() {
			if want := i%2 == 1; (n.escalation != nil) != want || (n.alerts[0].Alert.Annotations.Get("escalation") != "") != want {
				t.Errorf("%v has the escalation %+v", n, n.escalation)
			}
		}
		if got := tc.notifications()[2].reason; got != model.ReasonHandover {
			t.Errorf("reason = %v, want %v", got, model.ReasonHandover)
		}
		tc.expect("10s ann firing a", "15m10s bob firing a", "20m0s bob firing a", "20m0s cem firing a")
	})
}

func TestPartlyResolvedNotificationRecordsTheRotation(t *testing.T) {
	acks := &acks{}
	withCluster(t, 1, rotationConfig("", ""), func(tc *testCluster) {
		tc.fire("a", "b")
		tc.sleepUntil(minute)
		acks.set(acks.recordFor(tc, time.Hour, "a", "b"))
		tc.resolve("a")
		tc.sleepUntil(5 * minute)
		tc.expect("10s ann firing a,b", "2m10s ann firing b resolved a")
		for i, d := range historyOf(tc, "ann") {
			if d.Rotation != "ops" {
				t.Errorf("delivery %d has the rotation %q, want ops", i, d.Rotation)
			}
		}
	}, acks.use)
}

// I27: a recovery puts what the member knows in doubt. That must not hide the acknowledged alerts.
func TestMemberInDoubtIsNotToldResolved(t *testing.T) {
	acks := &acks{}
	withCluster(t, 1, rotationConfig("", ""), func(tc *testCluster) {
		tc.fire("a", "b")
		tc.sleepUntil(minute)
		acks.set(acks.recordFor(tc, time.Hour, "a", "b"))
		e := tc.ledger.entry(historyOf(tc, "ann")[0].Key)
		e.Maybe = e.Must
		e.Must = nil
		tc.ledger.mu.Lock()
		tc.ledger.put(e)
		tc.ledger.mu.Unlock()
		tc.resolve("a")
		tc.sleepUntil(15 * minute)
		tc.expect("10s ann firing a,b", "2m10s ann firing b resolved a")
	}, acks.use)
}

func TestOwnStepsWaitForTheMembersLimit(t *testing.T) {
	o := &overrides{}
	withCluster(t, 1, rotationConfig("", "bob: {limit: {messages: 1, per: 15m}, escalate: [{after: 5m, to: bob-phone}]}"), func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(15 * minute)
		o.put(tc, "bob", 16*minute)
		tc.sleepUntil(40 * minute)
		var got []string
		for _, n := range tc.notifications() {
			n.at = n.at.Round(time.Second)
			if n.firing == "a" && n.receiver != "ann" {
				got = append(got, n.String())
			}
		}
		if want := []string{"15m0s bob firing a", "30m0s bob firing a", "35m0s bob-phone firing a"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}, o.use)
}

// I27: nodes that disagree notify both members, and do not provoke each other into sending more.
func TestNodesDisagreeAboutWhoIsOnCall(t *testing.T) {
	for _, cause := range []string{"clock ahead", "clock behind", "override"} {
		for _, quorum := range []string{"quorum", "no quorum"} {
			t.Run(cause+", "+quorum, func(t *testing.T) {
				o := &overrides{only: "n1"}
				withCluster(t, 3, rotationConfig("escalate: [{after: 2h, to: leads}]", ""), func(tc *testCluster) {
					switch cause {
					case "clock ahead":
						tc.nodes[1].clockOffset.Store(int64(25 * minute))
					case "clock behind":
						tc.nodes[1].clockOffset.Store(int64(-55 * minute))
					default:
						o.put(tc, "bob", time.Hour)
					}
					if quorum == "no quorum" {
						for _, n := range tc.nodes {
							n.loseQuorum()
						}
					}
					tc.fire("a")
					tc.sleepUntil(8 * minute)
					tc.fire("b")
					tc.sleepUntil(14 * minute)
					for _, member := range []string{"ann", "bob"} {
						if got := tc.sentTo(member); len(got) != 2 {
							t.Errorf("%s got %v, want one notification for each alert", member, got)
						}
					}
				}, o.use)
			})
		}
	}
}

func TestShiftsAreAnnouncedOnce(t *testing.T) {
	o := &overrides{}
	yaml := strings.Replace(rotationConfig("", ""), "[ann, bob], start: 2000-01-01 00:20, shift: 1h", "[ann, bob], announce: true, start: 1999-12-31 01:20, shift: 1d", 1)
	withCluster(t, 3, yaml, func(tc *testCluster) {
		tc.silences.put("all", "TocsinOnCall", tc.t0, tc.t0.Add(24*time.Hour))
		tc.sleepUntil(30 * minute)
		if got, want := tc.lastNotification().alerts[0].Alert.Annotations.Get("summary"), "You are on call for ops until Sun 2 Jan 01:20 CET."; got != want {
			t.Errorf("summary = %q, want %q", got, want)
		}
		tc.restartAll(yaml, o.use)
		tc.sleepUntil(90 * minute)
		o.put(tc, "ann", 100*minute)
		tc.sleepUntil(3 * time.Hour)
		tc.expect("20m0s bob firing TocsinOnCall", "1h30m1s ann firing TocsinOnCall", "1h40m0s bob firing TocsinOnCall")
	}, o.use)
}

// Each node makes up the announcement's alert, so its start can follow the message of another node or process.
func TestAnnouncementIsNotRepeatedWithoutAQuorum(t *testing.T) {
	yaml := strings.Replace(rotationConfig("", ""), "[ann, bob], start: 2000-01-01 00:20, shift: 1h", "[ann, bob], announce: true, start: 1999-12-31 01:20, shift: 1d", 1)
	withCluster(t, 3, yaml, func(tc *testCluster) {
		tc.sleepUntil(30 * minute)
		tc.restartAll(yaml)
		tc.sleepUntil(35 * minute)
		tc.nodes[0].stop()
		tc.nodes[1].stop()
		partition(3, tc.nodes[2])
		tc.sleepUntil(50 * minute)
		tc.expect("20m0s bob firing TocsinOnCall")
	})
}

func TestEditThatPutsSomebodyOnCallIsAnnounced(t *testing.T) {
	yaml := strings.Replace(rotationConfig("", ""), "[ann, bob], start: 2000-01-01 00:20, shift: 1h", "[ann, bob], announce: true, start: 1999-12-17 00:00, shift: 1w", 1)
	withCluster(t, 3, strings.Replace(yaml, "  ops: {rotation", "  # ops: {rotation", 1), func(tc *testCluster) {
		added := strings.Replace(yaml, "[ann, bob]", "[ann, bob, cem]", 1)
		for i, yaml := range []string{yaml, added, added + "\n# no change"} {
			tc.sleepUntil(time.Duration(i+1)*10*minute + 500*time.Millisecond)
			tc.ledger.setConfig(uint64(i + 2))
			for _, n := range tc.nodes {
				n.apply(uint64(i+2), yaml)
			}
		}
		tc.sleepUntil(40 * minute)
		for _, member := range []string{"ann", "cem"} {
			if got := tc.sentTo(member); len(got) != 1 || len(tc.notifications()) != 2 {
				t.Errorf("%s got %v of %v, want one of two announcements", member, got, tc.notifications())
			}
		}
	})
}
