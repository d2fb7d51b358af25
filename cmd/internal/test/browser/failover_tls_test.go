//go:build system

package browser_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

// writeTLSConfig returns the path of a web configuration with the certificate of package httptest.
func writeTLSConfig(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	server.Close()
	cert, dir := server.TLS.Certificates[0], t.TempDir()
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{
		"cert.pem": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}),
		"key.pem":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"web.yml":  []byte("tls_server_config: {cert_file: cert.pem, key_file: key.pem}\n"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "web.yml")
}

// serveTLS restarts the nodes, so that each serves HTTPS under its name in directDomain. It returns their URLs.
func serveTLS(t *testing.T, c *testkit.Cluster) (sites []string) {
	t.Helper()
	webConfig := writeTLSConfig(t)
	for _, n := range c.Nodes {
		name := strings.TrimRight(n.Name, "+")
		address := name + "." + directDomain + ":9093"
		n.Terminate(t, waitTimeout)
		n.Relaunch(t, "--web.config.file="+webConfig, "--web.listen-address="+directHosts[name]+":9093",
			"--web.advertise-address="+address, "--web.cookie-domain="+directDomain)
		sites = append(sites, "https://"+address)
	}
	for _, n := range c.Nodes {
		var st model.Status
		if !testkit.Eventually(waitTimeout, 50*time.Millisecond, func() bool {
			err := n.Admin.DoJSON(t.Context(), "GET", "/api/tocsin/v1/status", nil, &st)
			return err == nil && st.Cluster.Quorum.Held && strings.Count(fmt.Sprint(st.Peers), directDomain) == len(c.Nodes)
		}) {
			t.Fatalf("%s has no quorum, or does not know the other nodes by their names: %+v", n.Name, st)
		}
	}
	return sites
}

// TestFailoverWithTLS follows "Sign in once for all nodes" in `tocsin help web-ui`, with the nodes' own TLS.
func TestFailoverWithTLS(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.Post(t, testkit.A("alertname", "DiskFull", "severity", "critical").Annotate("summary", "The disk of db1 is full").API(time.Now()))
	secret := createAdminToken(t, c.Nodes[0], "ann")
	if err := c.Nodes[0].Admin.DoJSON(t.Context(), "POST", "/api/tocsin/v1/config", map[string]string{"tocsin": "access: {anonymous: none}"}, nil); err != nil {
		t.Fatal(err)
	}
	sites := serveTLS(t, c)

	p := openTab(t, "about:blank")
	p.do(call(security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true}), chromedp.Navigate(sites[0]+"/?q=disk"))
	p.write("[name=token]", secret+"\r")
	p.awaitText("footer", "n1, signed in as ann")
	cookie := p.cookie()
	if !p.isTrue("isSecureContext") || !strings.HasPrefix(cookie, "tocsin_domain_session=") {
		t.Fatalf("cookie = %q at %s, want the domain's cookie over TLS", cookie, p.eval("location.href"))
	}
	p.click(".row [data-key=s]")
	p.write("dialog [name=comment]", "being replaced")

	c.Nodes[0].Kill()
	p.await("the page moves to another name", fmt.Sprintf(`[%q, %q].includes(location.origin) && location.search == "?q=disk"`, sites[1], sites[2]))
	p.awaitText("footer", "signed in as ann")
	p.await("the draft is intact", `document.querySelector("dialog[open] [name=comment]")?.value == "being replaced"`)
	p.awaitText("#banner", "2 of 3 nodes are up")
	p.click("#go")
	p.awaitText("#toast", "Silenced for 4 h")

	serving, last := 1, 2
	if p.eval("location.origin") == sites[2] {
		serving, last = 2, 1
	}
	c.Nodes[serving].Kill()
	p.await("the page moves to the last node", fmt.Sprintf(`location.origin == %q`, sites[last]))
	p.awaitText("footer", "signed in as ann")
	p.awaitText("#banner", "Only 1 of 3")
	p.awaitElement("#sec-held .row")
	p.do(chromedp.Navigate(sites[last] + "/cluster"))
	p.awaitText(".head", "The cluster has no quorum.")
	p.checkState("no-quorum")

	p.click("footer button")
	p.awaitText("h1", "Sign in")
	if p.cookie() != "" {
		t.Error("the domain's cookie still exists after signing out on another node")
	}
}
