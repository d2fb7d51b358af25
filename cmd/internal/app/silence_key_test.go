package app_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

const batchPath = "/api/tocsin/v1/silences"

// keyedBatch returns a request that silences an alert under a key.
func keyedBatch(key, alertname string, d time.Duration) string {
	return `{"put":[{"silence":` + silenceWithRule(alertname, model.SilenceKey, key, d) + `}]}`
}

// wantKeyed waits until every node has replicated exactly these active silences, each as key:alertname.
func (tc *testCluster) wantKeyed(want ...string) {
	tc.t.Helper()
	waitFor(tc.t, time.Minute, fmt.Sprint("all nodes have the silences ", want), func() bool {
		return !slices.ContainsFunc(tc.nodes, func(n *testNode) bool {
			var got []string
			for s := range n.Machine().View().Silences() {
				if !s.IsOver(model.MillisOf(time.Now())) {
					got = append(got, s.Key()+":"+s.MatcherSets[0][0].Value)
				}
			}
			slices.Sort(got)
			return !slices.Equal(got, want)
		})
	})
}

func TestKeyOnAllNodesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newScenario(newTestCluster(t, 3))
		var wg sync.WaitGroup
		for i := range 12 {
			wg.Go(func() {
				if w := s.nodes[i%3].do(http.MethodPost, batchPath, keyedBatch("k", "Old", time.Duration(i+1)*time.Hour)); w.Code != http.StatusOK {
					t.Errorf("request %d = %d %s, want 200", i, w.Code, w.Body)
				}
			})
		}
		wg.Wait()
		s.wantKeyed("k:Old")
		s.fire("Old")
		time.Sleep(time.Minute)
		s.wantNotified("Old", "firing", 0, 0)
		var effect apitypes.SilenceEffect
		id := slices.Collect(s.nodes[0].Machine().View().Silences())[0].ID
		json.Unmarshal([]byte(s.nodes[0].mustDo(t, http.MethodGet, batchPath+"/"+id+"/effect", "")), &effect)
		if want := (apitypes.SilenceEffect{Matched: 1, Total: 1, Summary: "Old", Quorum: true}); effect != want {
			t.Errorf("effect = %+v, want %+v", effect, want)
		}

		// The ID stays, so no cached match may outlive the old matchers.
		s.nodes[1].mustDo(t, http.MethodPost, batchPath, keyedBatch("k", "New", time.Hour))
		s.fire("New")
		time.Sleep(time.Minute)
		s.wantNotified("Old", "firing", 1, 1)
		s.wantNotified("New", "firing", 0, 0)

		// The web UI's Undo brings the key back.
		s.nodes[0].mustDo(t, http.MethodPost, batchPath, `{"expire_keys":["k"]}`)
		s.wantKeyed()
		undo := fmt.Sprintf("/silence-restore?id=%s&end=%d", id, time.Now().Add(time.Hour).UnixMilli())
		if w := s.nodes[0].doRemote(http.MethodPost, undo, ""); w.Code != http.StatusSeeOther {
			t.Errorf("POST %s = %d %.300s, want a redirect", undo, w.Code, w.Body)
		}
		s.wantKeyed("k:New")
	})
}

// On both sides of a partition, the later change of each key wins.
func TestKeysMergeAfterLostQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, 3)
		alone, other := tc.nodes[0], tc.nodes[1]
		unchanged := keyedBatch("kept", "Kept", time.Hour)
		other.mustDo(t, http.MethodPost, batchPath, unchanged)
		other.mustDo(t, http.MethodPost, batchPath, keyedBatch("ended", "Ended", time.Second))
		time.Sleep(2 * time.Second)
		tc.partition(alone, tc.nodes[1:])
		time.Sleep(30 * time.Second)
		for _, step := range []struct {
			n    *testNode
			body string
		}{
			{other, keyedBatch("a", "First", time.Hour)},
			{alone, keyedBatch("a", "Second", time.Hour)},
			{alone, keyedBatch("b", "First", time.Hour)},
			{other, keyedBatch("b", "Second", time.Hour)},
			{other, keyedBatch("ended", "Ended", time.Hour)},
			{alone, `{"expire_keys":["ended"]}`},
			{alone, `{"expire_keys":["ended"]}`},
			{other, `{"expire_keys":["kept"]}`},
			{alone, unchanged},
		} {
			time.Sleep(time.Second)
			if got, want := step.n.mustDo(t, http.MethodPost, batchPath, step.body), fmt.Sprintf(`"quorum":%t`, step.n != alone); !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s", step.body, got, want)
			}
		}
		if w := alone.do(http.MethodPost, batchPath, `{"expire_keys":["unknown"]}`); w.Code != http.StatusServiceUnavailable {
			t.Errorf("expiring a key that only other nodes may know = %d %s, want 503", w.Code, w.Body)
		}
		tc.net.Heal()
		tc.wantKeyed("a:Second", "b:Second", "kept:Kept")
	})
}

func TestSilenceLimitsHoldEverywhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const long = 48 * time.Hour
		tc := newTestCluster(t, 3)
		n := tc.nodes[0]
		if w := n.applyExtensions("silences: {max_duration: 1d, require_labels: [alertname]}\nteams: {db: {matchers: [team=db]}}"); w.Code != http.StatusOK {
			t.Fatalf("apply = %d %s", w.Code, w.Body)
		}
		admin := n.createToken(t, "tokens", `{"name":"root","role":"admin"}`)
		teamAdmin := n.createToken(t, "tokens", `{"name":"db","role":"admin","team":"db"}`)
		short, ended := tc.silenceFor(n, "Short", time.Hour), tc.silenceFor(n, "Ended", long)
		n.mustDo(t, http.MethodDelete, "/api/v2/silence/"+ended, "")
		check := func(when string) {
			tooLong := silenceWithRule("A", "ticket", "7", long)
			for _, c := range []struct{ path, body, token, want string }{
				{"/api/v2/silences", tooLong, "", "max_duration"},
				{"/api/v2/silences", tooLong, teamAdmin, "max_duration"},
				{"/api/v2/silences", tooLong, admin, "silenceID"},
				{"/api/v2/silences", silenceWithRule("A", "ticket", "7", time.Hour), "", "silenceID"},
				{batchPath, strings.Replace(keyedBatch("k", "A", time.Hour), "alertname", "job", 1), "", "require_labels"},
				{"/silence-extend?by=2d&id=" + short, "", "", "max_duration"},
				{fmt.Sprintf("/silence-restore?id=%s&start=%d&end=%d", ended, time.Now().UnixMilli(), time.Now().Add(long).UnixMilli()), "", "", "max_duration"},
			} {
				var headers []string
				if c.token != "" {
					headers = []string{"Authorization", "Bearer " + c.token}
				}
				w := n.doRemote(http.MethodPost, c.path, c.body, headers...)
				if !strings.Contains(w.Body.String(), c.want) || (w.Code == http.StatusOK) != (c.want == "silenceID") {
					t.Errorf("%s: POST %s = %d %.300s, want %q", when, c.path, w.Code, w.Body, c.want)
				}
			}
		}
		check("with a quorum")
		tc.isolate()
		time.Sleep(30 * time.Second)
		check("without a quorum")
	})
}

func TestButtonsObeySilenceLimits(t *testing.T) {
	t.Parallel()
	withButtons(t, "telegram", 1, func(s *buttonScenario) {
		if w := s.nodes[0].applyExtensions(fmt.Sprintf(buttonsPolicy, "silence 1h, silence 1d") + "\nsilences: {max_duration: 2h}"); w.Code != http.StatusOK {
			s.t.Fatalf("apply = %d %s", w.Code, w.Body)
		}
		buttons := s.fire(s.chat, `{"alertname":"Disk","host":"a"}`)
		s.press(s.chat, 1, buttons["Silence 1d"], "longer than 2h")
		s.press(s.chat, 2, buttons["Silence 1h"], "Silenced by ann")
	})
}
