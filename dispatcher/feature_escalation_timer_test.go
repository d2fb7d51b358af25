package dispatcher_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

var oneStepConfig = withTocsinYAML("receivers: {hook: {escalate: [{after: 15m, to: leads}]}}")

func (tc *testCluster) expectSentTo(receiver string, want ...string) {
	tc.t.Helper()
	if got := tc.sentTo(receiver); !slices.Equal(got, want) {
		tc.t.Errorf("%s got %q, want %q", receiver, got, want)
	}
}

func isUnreachable(context.Context, int, *notify.Message) notify.Result {
	return notify.Result{Err: errRefused, Retryable: true, Unsent: true}
}

// I22: the record of a timer outlasts its alerts if their resolved notification is not delivered.
func TestTimerOfUndeliveredResolutionIsObsolete(t *testing.T) {
	for _, next := range []string{"a", "b"} {
		withCluster(t, 1, oneStepConfig, func(tc *testCluster) {
			tc.breakReceiver("hook", minute, time.Hour, isUnreachable)
			tc.fire("a")
			tc.sleepUntil(3 * minute)
			tc.resolve("a")
			tc.sleepUntil(20 * minute)
			tc.fire(next)
			tc.sleepUntil(40 * minute)
			tc.expectSentTo("leads", "35m10s leads firing "+next)
		})
	}
}

// I22: a restart makes a node forget that it saw the timer stop. A new alert still gets the full time,
// although a dead integration has not accepted the end of the previous one.
func TestDeadIntegrationDoesNotKeepTimerRunning(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	rotated := withTocsinYAML(`receivers:
  hook:
    rotation: {members: [boss], start: 1999-12-27 09:00, shift: 1w}
    escalate: [{after: 15m, to: leads}]`)
	failures := map[string]notify.Result{"unreachable": isUnreachable(t.Context(), 0, nil), "rejected": unavailable}
	for dead, yaml := range map[string]string{"hook": oneStepConfig, "boss": rotated} {
		for name, failure := range failures {
			for _, c := range []struct {
				deadFrom time.Duration
				next     string
			}{{0, "a"}, {0, "b"}, {minute, "a"}, {minute, "b"}} {
				t.Run(fmt.Sprintf("%s %s from %v, then %s", dead, name, c.deadFrom, c.next), func(t *testing.T) {
					withCluster(t, 1, yaml, func(tc *testCluster) {
						tc.breakReceiver(dead, c.deadFrom, time.Hour, func(context.Context, int, *notify.Message) notify.Result { return failure })
						tc.fire("a")
						tc.sleepUntil(3 * minute)
						tc.resolve("a")
						tc.sleepUntil(22 * minute)
						tc.fire(c.next)
						tc.restartAll(yaml)
						tc.sleepUntil(40 * minute)
						got := slices.DeleteFunc(tc.notifications(), func(n notification) bool { return n.receiver != "leads" })
						if len(got) != 1 || got[0].at < 37*minute {
							tc.t.Errorf("leads got %v, want one escalation, not before 37m", got)
						}
					})
				})
			}
		}
	}
}

// I22: a permanent error pauses the attempts, so no failed attempt may record that the timer has stopped.
// A node that restarts learns it from the integration that works.
func TestWorkingIntegrationShowsThatTimerStopped(t *testing.T) {
	for _, sendResolved := range []bool{true, false} {
		for _, next := range []string{"a", "b"} {
			t.Run(fmt.Sprintf("send_resolved %v, then %s", sendResolved, next), func(t *testing.T) {
				const hook = "  - url: http://localhost/\n"
				yaml := replaceOnce(oneStepConfig, hook, fmt.Sprintf("%s    send_resolved: %v\n  - url: %s\n", hook, sendResolved, retiredURL))
				withCluster(t, 1, yaml, func(tc *testCluster) {
					tc.fire("a")
					tc.sleepUntil(16 * minute)
					tc.resolve("a")
					tc.sleepUntil(35*minute + 11*sec)
					tc.clearNotifications()
					tc.fire(next)
					tc.restartAll(yaml)
					tc.sleepUntil(58 * minute)
					if got := tc.notifications(); len(got) != 2 || got[1].at-got[0].at != 15*minute {
						t.Errorf("got %v, want a notification, and an escalation 15m later", got)
					}
				})
			})
		}
	}
}

// I22: only the failed attempts to reach ann have recorded the start. When her shift ends, the muted end
// of an earlier alert settles her entry, which clears that record. That races with the notification
// of bob, which records the start again.
func TestTimerOutlastsHandoverFromUnreachableMember(t *testing.T) {
	yaml := rotationConfig("escalate: [{after: 8m, to: leads}]", "ann: {resolve_muted: false}")
	for _, firstClaimDelay := range []time.Duration{0, sec} {
		withCluster(t, 1, yaml, func(tc *testCluster) {
			tc.sleepUntil(12 * minute)
			tc.fire("a")
			tc.sleepUntil(13 * minute)
			tc.silences.put("s", "a", time.Now(), tc.t0.Add(time.Hour))
			tc.breakReceiver("ann", 0, time.Hour, isUnreachable)
			tc.sleepUntil(17 * minute)
			tc.resolve("a")
			tc.fire("b")
			tc.sleepUntil(20*minute - time.Millisecond)
			l := tc.nodes[0].ledger
			l.mu.Lock()
			l.lateGrant = firstClaimDelay
			l.mu.Unlock()
			tc.sleepUntil(30 * minute)
			tc.expectSentTo("leads", "25m10s leads firing b")
		})
	}
}

// I22: a restored backup has the record of a timer whose alerts have ended long ago.
func TestTimerOfLostAlertsIsObsolete(t *testing.T) {
	for _, next := range []string{"a", "b"} {
		withCluster(t, 1, oneStepConfig, func(tc *testCluster) {
			tc.fire("a")
			tc.sleepUntil(minute)
			tc.nodes[0].stop()
			tc.nodes = nil
			tc.addNode(0, 1).apply(1, oneStepConfig)
			tc.sleepUntil(20 * minute)
			tc.fire(next)
			tc.sleepUntil(40 * minute)
			tc.expect("10s hook firing a", "20m10s hook firing "+next, "35m10s leads firing "+next)
		})
	}
}

// I22: a receiver without resolved notifications still knows an alert that returns. It is notified
// before the escalation all the same.
func TestAlertReturnsToAcknowledgedGroup(t *testing.T) {
	k := &acks{}
	yaml := replaceOnce(oneStepConfig, "  - url: http://localhost/\n", "  - {url: 'http://localhost/', send_resolved: false}\n")
	withCluster(t, 3, yaml, func(tc *testCluster) {
		tc.fire("a", "b")
		tc.sleepUntil(3 * minute)
		tc.resolve("b")
		k.set(k.recordFor(tc, time.Hour, "a"))
		tc.sleepUntil(20 * minute)
		tc.fire("b")
		tc.sleepUntil(40 * minute)
		tc.expect("10s hook firing a,b", "20m10s hook firing a,b", "35m10s leads firing a,b")
	}, k.use)
}

// I22: the first alert is dealt with and a second one joins, both before the group's second tick.
// No tick sees the timer stopped, but the second alert gets the full time.
func TestPromptResponseRestartsTimer(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	responses := map[string]func(*testCluster, *acks){
		"acknowledged":         func(tc *testCluster, k *acks) { k.set(k.recordFor(tc, time.Hour, "a")) },
		"briefly acknowledged": func(tc *testCluster, k *acks) { k.set(k.recordFor(tc, 105*sec, "a")) },
		"silenced":             func(tc *testCluster, _ *acks) { tc.silences.put("s", "a", time.Now(), tc.t0.Add(time.Hour)) },
	}
	flap := func(tc *testCluster, name string) {
		tc.resolve(name)
		time.Sleep(sec)
		tc.fire(name)
	}
	for name, c := range map[string]struct {
		unreachable bool
		then        func(*testCluster)
	}{
		"nothing else":       {then: func(*testCluster) {}},
		"the receiver fails": {unreachable: true, then: func(*testCluster) {}},
		"the first resolves": {then: func(tc *testCluster) { tc.resolve("a") }},
		"the first flaps":    {then: func(tc *testCluster) { flap(tc, "a") }},
		"the sender dies":    {then: func(tc *testCluster) { tc.nodes[0].stop() }},
		"the second keeps flapping": {then: func(tc *testCluster) {
			for range 15 {
				time.Sleep(minute - sec)
				flap(tc, "b")
			}
		}},
	} {
		for response, respond := range responses {
			t.Run(response+"/"+name, func(t *testing.T) {
				k := &acks{}
				withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
					if c.unreachable {
						tc.breakReceiver("hook", 0, time.Hour, isUnreachable)
					}
					tc.fire("a")
					tc.sleepUntil(20 * sec)
					respond(tc, k)
					tc.sleepUntil(minute)
					tc.fire("b")
					c.then(tc)
					tc.sleepUntil(20 * minute)
					got := slices.DeleteFunc(tc.notifications(), func(n notification) bool { return n.receiver != "leads" })
					if len(got) != 1 || got[0].at.Truncate(sec) != 17*minute+10*sec {
						tc.t.Errorf("leads got %v, want one escalation at 17m10s", got)
					}
				}, k.use)
			})
		}
	}
}

// I22: a pause between two ticks also ends the retries of an escalation, which applies again later.
func TestBriefPauseEndsRetriesOfEscalation(t *testing.T) {
	for name, pause := range map[string]func(*testCluster, *acks){
		"acknowledged": func(tc *testCluster, k *acks) { k.set(k.recordFor(tc, time.Millisecond, "a")) },
		"silenced": func(tc *testCluster, _ *acks) {
			tc.silences.put("s", "a", time.Now(), time.Now().Add(time.Millisecond))
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := &acks{}
			withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
				const pausedAt = 15*minute + 15*sec
				tc.failUntil("leads", pausedAt+sec, unavailable)
				tc.fire("a")
				tc.sleepUntil(pausedAt)
				pause(tc, k)
				tc.sleepUntil(35 * minute)
				got := slices.DeleteFunc(tc.notifications(), func(n notification) bool { return n.receiver != "leads" })
				want := map[string]time.Duration{"acknowledged": 32*minute + 10*sec, "silenced": 17*minute + 10*sec}[name]
				if len(got) != 1 || got[0].at != want {
					tc.t.Errorf("leads got %v, want one escalation at %v", got, want)
				}
			}, k.use)
		})
	}
}

// I22: nodes that have restarted since a prompt acknowledgement start the timer over too.
func TestRestartAfterPromptAcknowledgement(t *testing.T) {
	k := &acks{}
	withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(20 * sec)
		k.set(k.recordFor(tc, time.Hour, "a"))
		tc.sleepUntil(minute)
		tc.fire("b")
		tc.restartAll(oneStepConfig, k.use)
		tc.sleepUntil(20 * minute)
		if got := tc.notifications(); len(got) != 3 || got[2].at-got[1].at != 15*minute {
			t.Errorf("got %v, want an escalation 15m after the second notification", got)
		}
	}, k.use)
}

// I22: an acknowledgement ends once, however often its alert fires again between two ticks.
func TestFlappingAlertEscalatesAfterItsAcknowledgement(t *testing.T) {
	k := &acks{}
	withCluster(t, 3, oneStepConfig, func(tc *testCluster) {
		tc.fire("a")
		tc.sleepUntil(minute)
		k.set(k.recordFor(tc, 8*time.Hour, "a"))
		for at := 5 * minute; at < 40*minute; at += 6 * minute {
			tc.sleepUntil(at)
			tc.resolve("a")
			tc.sleepUntil(at + 5*sec)
			tc.fire("a")
		}
		if got := tc.notifications()[1]; got.reason != model.ReasonNewAlerts || got.alerts[0].Alert.Annotations.Get("reminder") != "" {
			t.Errorf("the reason is %v, and the annotations are %v; want a new alert", got.reason, got.alerts[0].Alert.Annotations)
		}
		tc.expect("10s hook firing a", "6m10s hook firing a", "21m10s leads firing a")
	}, k.use)
}

// I22: a notification that keeps failing returns to the limit's queue, but its timer runs on.
func TestEscalatesWhileFailedNotificationWaitsForLimit(t *testing.T) {
	yaml := withTocsinYAML("receivers: {hook: {escalate: [{after: 15m, to: leads}], limit: {messages: 1, per: 5m}}}")
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.breakReceiver("hook", 0, time.Hour, isUnreachable)
		tc.fire("a job=1", "b job=2")
		tc.sleepUntil(25 * minute)
		got := slices.DeleteFunc(tc.notifications(), func(n notification) bool { return n.firing != "a" && n.firing != "b" })
		if len(got) != 2 || got[0].at < 15*minute || got[1].at < 20*minute {
			t.Errorf("got %v, want each group escalated 15m after its first turn", got)
		}
	})
}

// I22: a receiver without integrations has no entry in which to record the timer.
func TestRestartsKeepTimerWithoutIntegrations(t *testing.T) {
	yaml := replaceOnce(oneStepConfig, "  webhook_configs:\n  - url: http://localhost/\n", "")
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.fire("a")
		for _, at := range []time.Duration{10 * minute, 30 * minute} {
			tc.sleepUntil(at)
			tc.restartAll(yaml)
		}
		tc.sleepUntil(50 * minute)
		tc.expect("15m10s leads firing a")
	})
}

// I22: a node that learns late of a silence's end does not remind a second time.
func TestNoSecondReminderFromLaggingNode(t *testing.T) {
	withCluster(t, 2, oneStepConfig, func(tc *testCluster) {
		lagging := &silences{}
		tc.nodes[1].stop()
		tc.nodes = tc.nodes[:1]
		tc.addNode(1, 2, lagging.use).apply(1, oneStepConfig)
		tc.fire("a")
		tc.silences.put("s", "a", tc.t0.Add(minute), tc.t0.Add(10*minute))
		lagging.put("s", "a", tc.t0.Add(minute), tc.t0.Add(time.Hour))
		tc.sleepUntil(20 * minute)
		lagging.put("s", "a", tc.t0.Add(minute), tc.t0.Add(10*minute))
		tc.sleepUntil(45 * minute)
		tc.expect("10s hook firing a", "10m10s hook firing a", "15m10s leads firing a")
	})
}

// Failed renotifications to one recipient are not failures of the notification that follows a reload.
func TestNoFallbackForMissedRecipientAfterReload(t *testing.T) {
	withCluster(t, 1, fallbackConfig, func(tc *testCluster) {
		tc.breakReceiver("hook", 0, time.Hour, func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if m.PendingOnly {
				return isUnreachable(ctx, n, m)
			}
			time.Sleep(sec)
			return notify.Result{Data: model.Data{{Key: "tocsin.later", Kind: model.DatumStr, Str: "busy@example.org"}}}
		})
		tc.fire("a")
		tc.sleepUntil(11 * minute)
		tc.fire("b")
		tc.nodes[0].apply(1, fallbackConfig)
		tc.sleepUntil(20 * minute)
		tc.expectSentTo("sms")
	})
}

// I22: failed attempts record the start too, so a restart neither delays nor repeats the escalation
// that follows a silence.
func TestRestartsKeepTimerOfFailingReceiver(t *testing.T) {
	for _, failsFrom := range []time.Duration{0, minute} {
		for _, restartAt := range []time.Duration{50 * minute, 60 * minute} {
			withCluster(t, 1, oneStepConfig, func(tc *testCluster) {
				tc.breakReceiver("hook", failsFrom, 2*time.Hour, isUnreachable)
				tc.nodes[0].post(2*time.Hour, "a")
				tc.sleepUntil(20 * minute)
				tc.silences.put("s", "a", time.Now(), tc.t0.Add(41*minute+5*sec))
				tc.sleepUntil(restartAt)
				tc.restartAll(oneStepConfig)
				tc.sleepUntil(80 * minute)
				tc.expectSentTo("leads", "15m10s leads firing a", "56m10s leads firing a")
			})
		}
	}
}

// I22: the wait after a quorum loss (I10) does not shorten the first receiver's time, even if that
// time is shorter than the wait, or the sender dies.
func TestTimerStartsAfterWaitForQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		after time.Duration
		event func(*testCluster)
	}{
		"delivered":   {minute, func(*testCluster) {}},
		"short step":  {5 * sec, func(*testCluster) {}},
		"unreachable": {minute, func(tc *testCluster) { tc.breakReceiver("hook", 0, time.Hour, isUnreachable) }},
		"the quorum returns": {minute, func(tc *testCluster) {
			tc.sleepUntil(20 * sec)
			for _, n := range tc.nodes {
				n.regainQuorum()
			}
		}},
		"the sender dies": {minute, func(tc *testCluster) {
			tc.sleepUntil(30 * sec)
			tc.nodes[0].stop()
			partition(5, tc.nodes[1])
		}},
	} {
		t.Run(name, func(t *testing.T) {
			yaml := replaceOnce(oneStepConfig, "15m", c.after.String())
			withCluster(t, 2, yaml, func(tc *testCluster) {
				tc.fire("a")
				tc.sleepUntil(9 * sec)
				partition(5, tc.nodes...)
				c.event(tc)
				tc.sleepUntil(10 * minute)
				tried := tc.requestTimes()[0]
				got := slices.DeleteFunc(tc.notifications(), func(n notification) bool { return n.receiver != "leads" })
				if tried < 20*sec || len(got) != 1 || got[0].at != tried+c.after {
					tc.t.Errorf("hook was tried at %v, and leads got %v; want one escalation %v later", tried, got, c.after)
				}
			})
		})
	}
}
