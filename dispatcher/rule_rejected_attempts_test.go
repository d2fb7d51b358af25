package dispatcher_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

var pagerConfig = incidentConfig(routeTo("pager", ".+", ""))

// failsAs returns a responder that always gives this result.
func failsAs(failure notify.Result) func(context.Context, int, *notify.Message) notify.Result {
	return func(context.Context, int, *notify.Message) notify.Result { return failure }
}

// silenceAll silences every alert from now until t0+end.
func (tc *testCluster) silenceAll(end time.Duration) {
	tc.silences.putMatcher("all", model.Matcher{Type: model.MatchRegexp, Name: "alertname", Value: ".+"}, time.Now(), tc.t0.Add(end))
}

// I29: an alert that ends while muted gets no message if the receiver has rejected every attempt. It gets
// none either if a group sees that end again after the muting.
func TestMutedEndIsNotSentAfterRejections(t *testing.T) {
	// Each muting lasts from 3 to 7 minutes.
	mutings := map[string]struct {
		conf  string
		begin func(*testCluster)
	}{
		"silence": {pagerConfig, func(tc *testCluster) { tc.silenceAll(7 * minute) }},
		"inhibition": {pagerConfig, func(tc *testCluster) {
			for _, n := range tc.nodes {
				n.post(4*minute, "down")
			}
		}},
		"time interval": {replaceOnce(incidentConfig(routeTo("pager", ".+", "mute_time_intervals: [night]")), "01:00", "00:07"), func(*testCluster) {}},
	}
	events := map[string]func(tc *testCluster, conf string){
		"reload":  func(tc *testCluster, conf string) { tc.edit(conf) },
		"restart": func(tc *testCluster, conf string) { tc.restartAll(conf) },
		"repost after a collection": func(tc *testCluster, _ string) {
			for _, n := range tc.nodes {
				n.store.GC(n.now())
				n.Post([]alert.Alert{newAlert(dbAlert, tc.t0, tc.t0.Add(4*minute), n.now())})
			}
		},
	}
	for mutingName, muting := range mutings {
		for eventName, event := range events {
			t.Run(mutingName+", "+eventName, func(t *testing.T) {
				withCluster(t, 3, muting.conf, func(tc *testCluster) {
					tc.failUntil("pager", 5*minute, rateLimited)
					tc.fire(dbAlert)
					tc.sleepUntil(3 * minute)
					muting.begin(tc)
					tc.sleepUntil(4 * minute)
					tc.resolve(dbAlert)
					tc.sleepUntil(15 * minute)
					event(tc, muting.conf)
					tc.sleepUntil(30 * minute)
					tc.expectMessages()

					tc.fire(dbAlert)
					tc.sleepUntil(32 * minute)
					tc.expectMessages("pager firing a")
				})
			})
		}
	}
}

// I29: the ledger remembers only model.MaxResolved earlier ends. The others are not owed after a reload either.
func TestMutedEndsOfALargeGroupAreNotOwed(t *testing.T) {
	flood := make([]string, model.MaxResolved+1)
	for i := range flood {
		flood[i] = fmt.Sprint(dbAlert, " instance=", i)
	}
	withCluster(t, 1, pagerConfig, func(tc *testCluster) {
		tc.failUntil("pager", 5*minute, rateLimited)
		tc.fire(append(flood, webAlert)...)
		tc.sleepUntil(minute)
		tc.fire("down")
		tc.sleepUntil(2 * minute)
		tc.resolve(flood...)
		tc.sleepUntil(4 * minute)
		tc.resolve(webAlert)
		tc.sleepUntil(6 * minute)
		tc.resolve("down")
		tc.sleepUntil(14 * minute)
		tc.edit(pagerConfig)
		tc.sleepUntil(30 * minute)
		if requests, accepted := len(tc.requestTimes()), len(tc.notifications()); requests == 0 || accepted > 0 {
			t.Errorf("%d of %d requests were accepted, want only rejected ones", accepted, requests)
		}
	})
}

// I29: one attempt that may have arrived is enough, however many are rejected before and after it.
func TestMutedEndIsSentAfterAnAttemptInDoubt(t *testing.T) {
	for name, respond := range map[string]func(context.Context, int, *notify.Message) notify.Result{
		"timeout": succeedsAfter(time.Hour),
		"502":     failsAs(notify.Result{Err: errRefused, Retryable: true, Status: http.StatusBadGateway}),
		"504":     failsAs(notify.Result{Err: errRefused, Retryable: true, Status: http.StatusGatewayTimeout}),
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, pagerConfig, func(tc *testCluster) {
				tc.breakReceiver("pager", 0, 5*minute, func(ctx context.Context, n int, m *notify.Message) notify.Result {
					if n == 3 {
						return respond(ctx, n, m)
					}
					return rateLimited
				})
				tc.fire(dbAlert)
				tc.sleepUntil(3 * minute)
				if got := len(tc.requestTimes()); got < 5 {
					t.Fatalf("got %d requests, want several rejections after the third", got)
				}
				tc.silenceAll(time.Hour)
				tc.resolve(dbAlert)
				tc.sleepUntil(10 * minute)
				tc.expectMessages("pager resolved a")
			})
		})
	}
}

// I29, I16: a delivered alert gets its muted end, although a repeat and the first attempts to send the end are
// rejected. That also holds if a former leader's clock has dated the incident after its delivery.
func TestMutedEndIsSentAfterADelivery(t *testing.T) {
	for name, ahead := range map[string]time.Duration{"right clock": 0, "wrong clock": time.Hour} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, 3, pagerConfig, func(tc *testCluster) {
				tc.ledger.setClock(func() time.Time { return time.Now().Add(ahead) })
				tc.failUntil("pager", minute, rateLimited)
				tc.fire(dbAlert)
				tc.sleepUntil(30 * sec)
				tc.ledger.setClock(time.Now)
				tc.sleepUntil(5 * minute)
				tc.expectMessages("pager firing a")

				tc.failUntil("pager", 40*minute, rateLimited)
				tc.sleepUntil(35 * minute)
				tc.silenceAll(time.Hour)
				tc.resolve(dbAlert)
				tc.sleepUntil(45 * minute)
				tc.expectMessages("pager resolved a")
			})
		})
	}
}

// I29: a delivery still counts when later messages have omitted the alert, because it was silenced.
func TestMutedEndIsSentAfterMessagesWithoutTheAlert(t *testing.T) {
	withCluster(t, 3, pagerConfig, func(tc *testCluster) {
		tc.fire(dbAlert)
		tc.sleepUntil(minute)
		tc.silences.put("1", "a", time.Now(), tc.t0.Add(time.Hour))
		tc.fire(webAlert)
		tc.sleepUntil(2 * minute)
		tc.resolve(webAlert)
		tc.sleepUntil(3 * minute)
		tc.expectMessages("pager firing a", "pager firing b", "pager resolved b")

		tc.failUntil("pager", 6*minute, rateLimited)
		tc.fire(webAlert)
		tc.sleepUntil(5 * minute)
		tc.silenceAll(time.Hour)
		tc.resolve(dbAlert, webAlert)
		tc.sleepUntil(10 * minute)
		tc.expectMessages("pager resolved a,b")
	})
}

// I29: an attempt in flight may still open the incident, so the muted end is predicted, and then sent.
func TestMutedEndIsSentAfterAnAttemptInFlight(t *testing.T) {
	withCluster(t, 3, pagerConfig, func(tc *testCluster) {
		tc.breakReceiver("pager", 0, minute, func(ctx context.Context, n int, m *notify.Message) notify.Result {
			if n == 1 {
				return rateLimited
			}
			return succeedsAfter(50*sec)(ctx, n, m)
		})
		tc.fire(dbAlert)
		tc.sleepUntil(30 * sec)
		tc.silenceAll(time.Hour)
		tc.resolve(dbAlert)
		n := tc.nodes[0]
		if o := n.Outlook(&n.Groups(dispatcher.GroupFilter{Resolved: true})[0])[0]; !o.Sending || o.Reason != model.ReasonAllResolved {
			t.Errorf("outlook = %+v, want a send in flight, and a resolved notification after it", o)
		}
		tc.sleepUntil(5 * minute)
		tc.expectMessages("pager firing a", "pager resolved a")
	})
}

// I29: one side of a partition opens the incident, while the receiver rejects all attempts of the other.
func TestMutedEndIsSentAfterADeliveryInAPartition(t *testing.T) {
	withCluster(t, 3, pagerConfig, func(tc *testCluster) {
		isolated := tc.nodes[2]
		partition(3, isolated)
		tc.gossip.partitioned = func(a, b model.NodeID) bool { return (a == isolated.id) != (b == isolated.id) }
		tc.failUntil("pager", 7*minute, rateLimited)
		isolated.respond = succeedsAfter(0)
		tc.fire(dbAlert)
		tc.sleepUntil(90 * sec)
		tc.expectMessages("pager firing a")

		tc.mu.Lock()
		isolated.respond = nil
		tc.mu.Unlock()
		tc.resolve(dbAlert)
		tc.sleepUntil(135 * sec)
		tc.silenceAll(time.Hour)
		tc.sleepUntil(150 * sec)
		tc.gossip.partitioned = func(_, _ model.NodeID) bool { return false }
		isolated.regainQuorum()
		tc.sleepUntil(20 * minute)
		tc.expectMessages("pager resolved a")
	})
}

// I29: an incident that Alertmanager opened is closed, although Tocsin's only message after the import was rejected.
func TestMutedEndIsSentAfterAnImport(t *testing.T) {
	withCluster(t, 1, pagerConfig, func(tc *testCluster) {
		tc.ledger.merge(model.Overlay{
			Key:    model.DeliveryKey{Receiver: "pager", Integration: "webhook/0", Group: `{}/{team=~".+"}:{}`},
			Origin: "import:am", Epoch: 1, Seq: 1, Stamp: model.MillisOf(tc.t0.Add(-25 * minute)),
			Must: model.NewAlertSet(alert.NewLabels(labelsOf(dbAlert)).ImportedHash()),
		})
		tc.failUntil("pager", 8*minute, rateLimited)
		tc.fire(dbAlert)
		tc.sleepUntil(7 * minute)
		if at := tc.requestTimes(); len(at) == 0 || at[0] < 5*minute {
			t.Fatalf("requests at %v, want the first when the imported entry is due for a repeat", at)
		}
		tc.silenceAll(time.Hour)
		tc.sleepUntil(10 * minute)
		tc.resolve(dbAlert)
		tc.sleepUntil(20 * minute)
		tc.expectMessages("pager resolved a")
	})
}
