package browser_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/oauth2-proxy/mockoidc"

	"tocsin/cmd/internal/test/testkit"
)

// TestSingleSignOn follows the link in a notification through the provider to an acknowledgement.
// It then stops the provider, and checks that only new sign-ins fail.
func TestSingleSignOn(t *testing.T) {
	t.Parallel()
	provider, err := mockoidc.Run()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { provider.Server.Close() })
	provider.QueueUser(&mockoidc.MockUser{Subject: "1", Email: "ann@example.com", EmailVerified: true, Groups: []string{"sre"}})

	const token = "0123456789abcdef0123456789abcdef"
	dir, sink := t.TempDir(), testkit.NewSink(t, "team")
	for name, text := range map[string]string{
		"oidc.secret": provider.ClientSecret,
		"ci.token":    token,
		"tocsin.yml": fmt.Sprintf(`access:
  anonymous: none
  tokens: [{name: ci, role: operator, secret_file: ci.token}]
  oidc: {issuer: %q, client_id: %q, client_secret_file: oidc.secret}
  grants: [{groups: [sre], role: operator}]`, provider.Issuer(), provider.ClientID),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	node := testkit.StartNode(t, testkit.NodeOptions{Dir: dir, Config: fmt.Sprintf(config, sink.URL)})
	_, port, _ := net.SplitHostPort(strings.TrimPrefix(node.Base, "http://"))
	site := "http://node." + domain + ":" + port
	node.Terminate(t, waitTimeout)
	node.Restart(t, "--web.external-url="+site, "--web.listen-address=127.0.0.1:"+port)
	notify := func(name string) {
		t.Helper()
		sent, body := len(sink.Accepted()), `[{"labels":{"alertname":"`+name+`","severity":"critical"}}]`
		r := node.Do(http.MethodPost, "/api/v2/alerts", body, http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}})
		if r.Code != http.StatusOK || !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool { return len(sink.Accepted()) > sent }) {
			t.Fatalf("%s was not notified: %v", name, r)
		}
	}
	notify("DiskFull")

	p := openTab(t, site+"/ack?receiver=team&q=DiskFull")
	p.awaitText("#provider", "Sign in with")
	p.click("#provider")
	p.await("the link's view is shown", `location.pathname == "/ack" && document.readyState == "complete"`)
	p.write("[name=comment]", "on it\r")
	p.awaitText("#sec-crit .calm", "ann@example.com is on it")
	if audit := node.Get("/api/tocsin/v1/audit?action=ack").Body; !strings.Contains(audit, `"who":"user:ann@example.com"`) {
		t.Errorf("audit log = %s, want an acknowledgement by ann", audit)
	}

	provider.Server.Close()
	node.Terminate(t, waitTimeout)
	node.Restart(t)
	notify("Down")
	p.do(chromedp.Navigate(site + "/"))
	p.awaitText("footer", "signed in as ann@example.com")
	p.click("footer button")
	p.click("#provider")
	p.awaitText("[role=alert]", "the sign-in provider is unavailable")
	p.write("[name=token]", token+"\r")
	p.awaitText("footer", "signed in as ci")
}
