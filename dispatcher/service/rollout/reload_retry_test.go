package rollout

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// secretYAML names the files key and token.
const secretYAML = `route: {receiver: a}
receivers: [{name: a, webhook_configs: [{url: 'http://a', http_config: {bearer_token_file: key}},
  {url: 'http://b', http_config: {bearer_token_file: token}}]}]
`

func writeSecrets(t *testing.T, dir, content string, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// deliverSecrets creates the files that secretYAML names, and waits for the node to notice them.
func (n *testNode) deliverSecrets() {
	n.t.Helper()
	writeSecrets(n.t, filepath.Dir(n.file), "hush", "key", "token")
	time.Sleep(2 * retryInterval)
	synctest.Wait()
}

// forEachRefusal runs test on a node that has refused secretYAML for lack of its files.
func forEachRefusal(t *testing.T, test func(t *testing.T, n *testNode)) {
	t.Helper()
	for name, trigger := range map[string]func(n *testNode){
		"reload":      func(n *testNode) { _ = n.reload() },
		"restart":     (*testNode).restart,
		"new machine": (*testNode).replace,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.setOthers(&fakeMember{yaml: secretYAML, startedWith: firstYAML})
				n.write(secretYAML)
				trigger(n)
				n.expectFailure("the node cannot read the secret or certificate that " + n.file + ":2:")
				test(t, n)
			})
		})
	}
}

func TestLateSecretIsAwaited(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, n *testNode) {
		n.logs.take()
		writeSecrets(t, filepath.Dir(n.file), "hush", "key")
		time.Sleep(time.Minute)
		writeSecrets(t, filepath.Dir(n.file), "", "token")
		time.Sleep(time.Minute)
		n.expectActive(1, firstYAML)
		if log := n.logs.take(); strings.Contains(log, "Loading configuration file") {
			t.Errorf("the node has reloaded while a file was missing or empty:\n%s", log)
		}
		n.deliverSecrets()
		n.expectActive(2, secretYAML)
		n.expectReloadSuccessful(1)
	})
}

// The node is the only member, so nobody is left with the secrets of the former files.
func TestStartWithLateEmptyFiles(t *testing.T) {
	const yaml = `route: {receiver: a}
receivers: [{name: a, webhook_configs: [{url: 'http://a', http_config: {
  tls_config: {ca_file: ca}, basic_auth: {username: key, password_file: password}}}]}]
`
	server := httptest.NewTLSServer(nil)
	server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		expectChecks := func(want int) {
			t.Helper()
			time.Sleep(time.Minute)
			if log := n.logs.take(); strings.Count(log, `msg="Loading configuration file"`) != want {
				t.Errorf("want %d reloads in the log:\n%s", want, log)
			}
		}
		n.write(yaml)
		n.restart()
		expectChecks(1)
		writeSecrets(t, filepath.Dir(n.file), "", "ca", "password")
		expectChecks(1)
		n.expectFailure("cannot read")
		writeSecrets(t, filepath.Dir(n.file), string(ca), "ca")
		expectChecks(1)
		n.expectActive(2, yaml)
	})
}

func TestBlemishedStartWaitsForTheMembers(t *testing.T) {
	const blemished = `route: {receiver: a, routes: [{matchers: [team=b], receiver: b}]}
receivers: [{name: a}, {name: b, webhook_configs: [{url_file: forgotten}]}]
`
	restarted := &fakeMember{yaml: blemished, startedWith: blemished}
	for name, c := range map[string]struct {
		others  []member
		applies bool
	}{
		"all have restarted":         {[]member{restarted, restarted}, true},
		"the last one has left":      {[]member{restarted, memberDown()}, true},
		"one only has the file":      {[]member{restarted, &fakeMember{yaml: blemished, startedWith: firstYAML}}, false},
		"one runs an older release":  {[]member{restarted, memberWith(blemished)}, false},
		"most members don't respond": {[]member{memberDown(), memberDown()}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.setOthers(memberWith(firstYAML), memberWith(firstYAML))
				n.write(blemished)
				n.restart()
				time.Sleep(time.Minute)
				n.expectActive(1, firstYAML)

				n.setOthers(c.others...)
				time.Sleep(2 * retryInterval)
				if !c.applies {
					n.expectFailure("reload at startup failed")
					return
				}
				n.expectActive(2, blemished)
				n.expectReloadSuccessful(1)
			})
		})
	}
}

// An edit after the refusal may be incomplete.
func TestLateSecretAppliesNoLaterEdit(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, n *testNode) {
		n.write(secondYAML)
		n.deliverSecrets()
		n.expectActive(1, firstYAML)
		n.expectFailure("failed")
		if got := n.manager.FailedReload(); strings.Contains(got.Next, "is repeated") {
			t.Errorf("FailedReload() = %v, want no promise of a retry", got)
		}
	})
}

func TestLateSecretUndoesNoApply(t *testing.T) {
	forEachRefusal(t, func(_ *testing.T, n *testNode) {
		n.submit(secondYAML)
		n.deliverSecrets()
		n.expectActive(2, secondYAML)
		n.expectReloadSuccessful(1)
	})
}

func TestRefusalOutlastsAChangeOfAnotherFile(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, n *testNode) {
		other := Change{Files: &model.ConfigVersion{Tocsin: []byte("time_zone: Europe/Berlin\n")}}
		if _, _, err := Submit(t.Context(), n.manager, model.Actor{}, other); err != nil {
			t.Fatal(err)
		}
		n.expectFailure("cannot read")
		n.deliverSecrets()
		n.expectActive(3, secretYAML)
	})
}

func TestLateSecretWithoutAQuorum(t *testing.T) {
	forEachRefusal(t, func(_ *testing.T, n *testNode) {
		n.log.Fail(model.NoQuorum(""))
		n.deliverSecrets()
		n.expectActive(1, firstYAML)
		n.log.Fail(nil)
		time.Sleep(2 * retryInterval)
		n.expectActive(2, secretYAML)
	})
}

func TestLateSecretWithoutACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newStandaloneNode(t, firstYAML)
		time.Sleep(2 * retryInterval)
		n.write(secretYAML)
		_ = n.reload()
		n.expectFailure("cannot read")
		n.deliverSecrets()
		if got := string(n.manager.Active().YAML); got != secretYAML {
			t.Errorf("the node runs\n%s\nwant\n%s", got, secretYAML)
		}
		n.expectReloadSuccessful(1)
	})
}

func TestLateAccessSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.writeExtensions("access: {tokens: [{name: prometheus, role: ingest, secret_file: token}]}\n")
		_ = n.reload()
		n.expectFailure("cannot read")
		writeSecrets(t, filepath.Dir(n.file), "3f9c1b7e5a2d48c6b0e7f1a9d3c5b8e24a6f0d1c", "token")
		time.Sleep(2 * retryInterval)
		n.expectActive(2, firstYAML)
	})
}

func TestOtherProblemsAreNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.write(strings.Replace(secretYAML, "webhook_configs", "pagerduty_configs: [{routing_key: <secret>}], webhook_configs", 1))
		_ = n.reload()
		n.logs.take()
		n.deliverSecrets()
		n.expectFailure("the node has found a problem at")
		if log := n.logs.take(); strings.Contains(log, "Loading configuration file") {
			t.Errorf("the node has reloaded again:\n%s", log)
		}
	})
}

// Only this node reloads, and another voter gets the secrets an hour later.
func TestLateSecretOfAnotherVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wait = time.Hour
		n := newTestNode(t, firstYAML)
		n.voterDir = t.TempDir()
		n.write(secretYAML)
		_ = n.reload()
		n.deliverSecrets()
		time.Sleep(wait)
		n.expectFailure("voter cannot read")
		if got, limit := n.votes.Load(), int64(wait/maxVoterDelay)+10; got > limit {
			t.Errorf("the voter has checked the files %d times, want at most %d", got, limit)
		}
		writeSecrets(t, n.voterDir, "hush", "key", "token")
		time.Sleep(maxVoterDelay + 2*retryInterval)
		n.expectActive(2, secretYAML)
		n.expectReloadSuccessful(1)
	})
}

// In a rolling update, the other voters get the secrets only when they restart.
func TestStartNeedsOnlyItsOwnSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.voterDir = t.TempDir()
		n.write(secretYAML)
		n.restart()
		n.deliverSecrets()
		n.expectActive(2, secretYAML)
	})
}
