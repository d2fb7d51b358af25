package amimport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/cluster/clusterpb"
	"github.com/prometheus/alertmanager/silence/silencepb"
	"google.golang.org/protobuf/proto"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

const peerAddress = "10.0.0.1:9094"

// fakePeer is an Alertmanager at peerAddress.
type fakePeer struct {
	mu        sync.Mutex
	responses map[string]string // by path; nil while the peer is down
	state     []byte            // nil if the gossip state cannot be read
	refusal   int               // if set, the status of every response
	isTocsin  bool
}

func alertmanagerResponses(silences ...string) map[string]string {
	return map[string]string{
		"/api/v2/status":   `{"cluster":{"name":"b","peers":[{"name":"a","address":"10.0.0.2:1"},{"name":"b","address":"` + peerAddress + `"}]}}`,
		"/api/v2/silences": "[" + strings.Join(silences, ",") + "]",
	}
}

// silenceJSON returns a silence that was updated just now, and ends after the given time.
func silenceJSON(id, comment string, duration time.Duration) string {
	now := time.Now()
	return fmt.Sprintf(`{"id":%q,"comment":%q,"createdBy":"anna","startsAt":%[3]q,"updatedAt":%[3]q,"endsAt":%[4]q,"matchers":[
		{"name":"a","value":"1"},{"name":"b","value":"2","isEqual":false},
		{"name":"c","value":"3","isEqual":true,"isRegex":true},{"name":"d","value":"4","isEqual":false,"isRegex":true}]}`,
		id, comment, now.Format(time.RFC3339Nano), now.Add(duration).Format(time.RFC3339Nano))
}

// serve replaces the peer's responses, and waits until they have been polled.
func (p *fakePeer) serve(responses map[string]string) {
	p.mu.Lock()
	p.responses = responses
	p.mu.Unlock()
	time.Sleep(2 * pollInterval)
	synctest.Wait()
}

func (p *fakePeer) RoundTrip(r *http.Request) (*http.Response, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.responses == nil {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	body, ok := p.responses[r.URL.Path]
	if p.refusal != 0 {
		w.WriteHeader(p.refusal)
		return w.Result(), nil
	}
	if !ok {
		w.WriteHeader(http.StatusNotFound)
	}
	io.WriteString(w, body)
	return w.Result(), nil
}

// copyFrom starts copying from p. Closing ready makes the node a member. The other channel is closed
// when the copying has ended.
func (c *testCluster) copyFrom(p *fakePeer, dir string) (ready, ended chan struct{}) {
	ready, ended = make(chan struct{}), make(chan struct{})
	im := c.importerFor(dir, new(bytes.Buffer))
	im.opts.Ready = ready
	im.Start(c.t.Context())
	go func() {
		defer close(ended)
		im.CopyFromPeers(c.t.Context(), PeerOptions{
			Addresses: func() []string { return []string{peerAddress} },
			APIURL:    func(string) string { return "http://10.0.0.1:9093" },
			Transport: p, Unclustered: true,
			IsTocsin: func(context.Context, string) bool { return p.isTocsin },
			PullState: func(context.Context, string) ([]byte, error) {
				if p.state == nil {
					return nil, io.EOF
				}
				return p.state, nil
			},
		})
	}()
	synctest.Wait()
	return ready, ended
}

// Changes on an Alertmanager take effect on the node before it has a cluster, and reach the cluster
// afterwards, until the Alertmanager is gone.
func TestCopyFollowsAlertmanager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, importYAML)
		p := &fakePeer{responses: alertmanagerResponses(silenceJSON("early", "first", time.Hour))}
		ready, ended := c.copyFrom(p, t.TempDir())
		first := c.inherited.Load()
		want := [][]model.Matcher{{
			{Type: model.MatchEqual, Name: "a", Value: "1"},
			{Type: model.MatchNotEqual, Name: "b", Value: "2"},
			{Type: model.MatchRegexp, Name: "c", Value: "3"},
			{Type: model.MatchNotRegexp, Name: "d", Value: "4"},
		}}
		if first == nil || !reflect.DeepEqual(first.Silences["early"].MatcherSets, want) {
			t.Fatalf("inherited data: %+v, want a silence with the matchers %v", first, want)
		}
		time.Sleep(time.Minute)
		p.serve(alertmanagerResponses(silenceJSON("early", "expired", 0)))
		p.serve(alertmanagerResponses()) // it has restarted without its data
		if in := c.inherited.Load(); in.Rev <= first.Rev || in.Silences["early"].Comment != "expired" {
			t.Errorf("inherited data: %+v, want the expired silence and a new revision", in)
		}

		c.Log.Fail(errors.New("no quorum"))
		close(ready)
		p.serve(alertmanagerResponses(silenceJSON("late", "second", time.Hour)))
		p.serve(nil)
		time.Sleep(2 * goneAfter)
		c.Log.Fail(nil)
		<-ended
		for id, comment := range map[string]string{"early": "expired", "late": "second"} {
			if s, ok := c.Log.Machine.View().Silence(id); !ok || s.Comment != comment {
				t.Errorf("the cluster has the silence %s as %+v, want the comment %q", id, s, comment)
			}
		}
		if c.inherited.Load() != nil {
			t.Error("the inherited data is still in effect after the import")
		}
	})
}

// The gossip state provides the notification log, and is merged with older files.
func TestCopyOfNotificationLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		older := alertmanagerDir(t, time.Now(), "before", 1)
		time.Sleep(time.Minute)
		newer := alertmanagerDir(t, time.Now(), "after", 2)
		var state clusterpb.FullState
		for key, file := range map[string]string{silencesPart: silencesFile, notificationLogPart: notificationLogFile} {
			data, err := os.ReadFile(filepath.Join(newer, file))
			if err != nil {
				t.Fatal(err)
			}
			state.Parts = append(state.Parts, &clusterpb.Part{Key: key, Data: data})
		}
		p := &fakePeer{responses: alertmanagerResponses()}
		p.state, _ = proto.Marshal(&state)
		c := newTestCluster(t, importYAML)
		ready, ended := c.copyFrom(p, older)
		if in := c.inherited.Load(); in == nil || in.Silences["s1"].Comment != "after" || len(in.Sent) != 1 {
			t.Errorf("inherited data: %+v, want the newer silence and one notification", in)
		}
		close(ready)
		p.serve(nil)
		<-ended
		if s, ok := c.Log.Machine.View().Silence("s1"); !ok || s.Comment != "after" {
			t.Errorf("the silence is %+v, want the newer one", s)
		}
		var firing model.AlertSet
		for e := range c.Log.Machine.View().Entries() {
			firing = firing.Union(e.Must)
		}
		if !firing.Has(model.ImportedHash(2)) {
			t.Errorf("the ledger has %v firing, want the alert of the newer notification", firing)
		}
	})
}

func TestCopyIgnoresUntrustedPeers(t *testing.T) {
	for name, c := range map[string]struct {
		path, body       string
		late, oldCluster bool
	}{
		"Tocsin":             {path: "/-/quorum", body: "OK"},
		"other gossip port":  {path: "/api/v2/status", body: `{"cluster":{"name":"b","peers":[{"name":"b","address":"10.0.0.1:9194"}]}}`},
		"node is a member":   {late: true},
		"cluster is not new": {oldCluster: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newTestCluster(t, importYAML)
				if c.oldCluster {
					version := model.ConfigVersion{YAML: []byte(importYAML)}
					version.SHA256 = version.Sum()
					if err := command.ProposeInBatches(t.Context(), cluster.Log.Propose, []command.Command{command.PutConfig{Token: model.Token{1}, Version: version}}); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Hour)
				}
				responses := alertmanagerResponses(silenceJSON("s1", "", time.Hour))
				responses[c.path] = c.body
				p := new(fakePeer)
				if !c.late {
					p.serve(responses)
				}
				ready, ended := cluster.copyFrom(p, t.TempDir())
				close(ready)
				p.serve(responses)
				p.serve(nil)
				<-ended
				if cluster.Log.Machine.View().SilenceCount() > 0 || cluster.inherited.Load() != nil {
					t.Error("the peer's silence is in effect")
				}
			})
		})
	}
}

func TestCopyIsBounded(t *testing.T) {
	var c peerCopy
	var err error
	comment := strings.Repeat("x", maxSilenceBytes)
	for i := 0; err == nil && i <= maxCopyBytes/maxSilenceBytes; i++ {
		err = c.addSilence(&silencepb.MeshSilence{Silence: &silencepb.Silence{Id: fmt.Sprint(i), Comment: comment}})
	}
	if !errors.Is(err, errCopyTooLarge) || c.size > maxCopyBytes {
		t.Errorf("the copy has %d bytes after the error %v, want errCopyTooLarge", c.size, err)
	}
}

func TestCopyFromTocsinPeer(t *testing.T) {
	for status, wantCopy := range map[string]bool{"disabled": true, "ready": false} {
		synctest.Test(t, func(t *testing.T) {
			sets := `{"matcherSets":[[{"name":"a","value":"1"}],[{"name":"b","value":"2"}]],`
			responses := alertmanagerResponses(strings.Replace(silenceJSON("s1", "", time.Hour), "{", sets, 1))
			responses["/-/quorum"], responses["/api/v2/status"] = "OK", `{"cluster":{"status":"`+status+`"}}`
			c := newTestCluster(t, importYAML)
			p := &fakePeer{responses: responses}
			ready, ended := c.copyFrom(p, t.TempDir())
			close(ready)
			p.serve(nil)
			<-ended
			if s, copied := c.Log.Machine.View().Silence("s1"); copied != wantCopy || copied && len(s.MatcherSets) != 2 {
				t.Errorf("cluster status %s: the silence is %+v, want a copy with both matcher sets: %t", status, s, wantCopy)
			}
		})
	}
}

func TestCopyFromPeerWithClosedWebPort(t *testing.T) {
	for name, p := range map[string]*fakePeer{
		"password": {refusal: http.StatusUnauthorized},
		"TLS":      {refusal: http.StatusBadRequest},
		"Tocsin":   {refusal: http.StatusUnauthorized, isTocsin: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			data, err := os.ReadFile(filepath.Join(alertmanagerDir(t, time.Now(), "kept", 1), silencesFile))
			if err != nil {
				t.Fatal(err)
			}
			p.responses = alertmanagerResponses()
			p.state, _ = proto.Marshal(&clusterpb.FullState{Parts: []*clusterpb.Part{{Key: silencesPart, Data: data}}})
			c := newTestCluster(t, importYAML)
			ready, ended := c.copyFrom(p, t.TempDir())
			close(ready)
			p.serve(nil)
			<-ended
			if _, copied := c.Log.Machine.View().Silence("s1"); copied == p.isTocsin {
				t.Errorf("%s: the silence was copied: %t, want %t", name, copied, !p.isTocsin)
			}
		})
	}
}
