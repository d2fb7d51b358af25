//go:build system

package browser_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/oauth2-proxy/mockoidc"

	"tocsin/cmd/internal/test/testkit"
)

// escalationConfig has a second receiver, whose messages link to the Ack form.
const escalationConfig = `
route: {receiver: team, group_by: [alertname], group_wait: 100ms, group_interval: 1s}
receivers:
  - {name: team, webhook_configs: [{url: "%s"}]}
  - name: leads
    slack_configs:
      - api_url: %s
        title_link: '{{ .ExternalURL }}/ack?receiver={{ .Receiver | urlquery }}{{ range .GroupLabels.SortedPairs }}&filter={{ printf "%%s=%%q" .Name .Value | urlquery }}{{ end }}'
`

// startSlack starts a fake Slack. It returns its URL, and a channel with the link in the first message.
func startSlack(t *testing.T) (string, <-chan string) {
	links := make(chan string, 1)
	slack := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var message struct {
			Attachments []struct {
				Link string `json:"title_link"`
			}
		}
		if json.NewDecoder(r.Body).Decode(&message) == nil && len(message.Attachments) > 0 {
			select {
			case links <- message.Attachments[0].Link:
			default:
			}
		}
		io.WriteString(w, "ok")
	}))
	t.Cleanup(slack.Close)
	return slack.URL, links
}

// TestSingleSignOn follows the link in an escalation through the provider to an acknowledgement.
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
		"tocsin.yml": fmt.Sprintf(`receivers: {team: {escalate: [{after: 1s, to: leads}]}}
access:
  anonymous: none
  tokens: [{name: ci, role: operator, secret_file: ci.token}]
  oidc: {issuer: %q, client_id: %q, client_secret_file: oidc.secret}
  grants: [{groups: [sre], role: operator}]`, provider.Issuer(), provider.ClientID),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	slack, links := startSlack(t)
	node := testkit.StartNode(t, testkit.NodeOptions{Dir: dir, Config: fmt.Sprintf(escalationConfig, sink.URL, slack)})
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

	var p *tab
	select {
	case link := <-links:
		p = openTab(t, link)
	case <-time.After(waitTimeout):
		t.Fatal("DiskFull was not escalated")
	}
	p.awaitText("#provider", "Sign in with")
	p.awaitText("[role=alert]", "This requires the operator role.")
	p.screenshot("sign-in-1440")
	p.resize(390, 844)
	p.screenshot("sign-in-390")
	p.resize(1440, 900)
	p.click("#provider")
	p.await("the link's view is shown", `location.pathname == "/ack" && document.readyState == "complete"`)
	p.write("[name=comment]", "on it\r")
	p.awaitText("#sec-crit .calm", "ann@example.com is on it")

	provider.Server.Close()
	node.Terminate(t, waitTimeout)
	node.Restart(t)
	notify("Down")
	if audit := node.Admin.Get("/api/tocsin/v1/audit?action=ack"); !strings.Contains(audit.Body, `"who":"user:ann@example.com"`) {
		t.Errorf("audit log over the admin socket = %v, want an acknowledgement by ann", audit)
	}
	p.do(chromedp.Navigate(site + "/"))
	p.awaitText("footer", "signed in as ann@example.com")
	p.click("footer button")
	p.click("#provider")
	p.awaitText("[role=alert]", "the sign-in provider is unavailable")
	p.screenshot("sign-in-provider-down")
	p.write("[name=token]", token+"\r")
	p.awaitText("footer", "signed in as ci")
}
