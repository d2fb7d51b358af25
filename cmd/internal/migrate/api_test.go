package migrate

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	commoncfg "github.com/prometheus/common/config"

	"tocsin/cmd/internal/install"
)

func TestAPIWithTLSAndPassword(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" || r.URL.Path != "/am/api/v2/alerts" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	dir := t.TempDir()
	writeFile(t, dir, "web.yml", "{tls_server_config: {cert_file: am.pem}, basic_auth_users: {prometheus: hash}}", 0o600)
	_, settings, err := parseFlags([]string{
		"--web.listen-address", server.Listener.Addr().String(), "--web.external-url=https://a.test/am/", "--web.config.file", filepath.Join(dir, "web.yml"),
	}, refuseUnknown)
	if err != nil {
		t.Fatal(err)
	}
	password := commoncfg.HTTPClientConfig{BasicAuth: &commoncfg.BasicAuth{Username: "prometheus", Password: "secret"}}
	for name, c := range map[string]struct {
		certificate  []byte
		credentials  commoncfg.HTTPClientConfig
		lacks, works bool
	}{
		"its certificate":     {certificate: server.Certificate().Raw, credentials: password, works: true},
		"another certificate": {certificate: []byte("other"), credentials: password},
		"no password":         {certificate: server.Certificate().Raw, lacks: true},
	} {
		writeFile(t, dir, "am.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.certificate})), 0o600)
		api, err := findAPI(new(install.Machine), settings, c.credentials)
		if err != nil {
			t.Fatal(err)
		}
		alertmanager, err := api.client()
		if err != nil {
			t.Fatal(err)
		}
		if err := alertmanager.PostAlerts(t.Context()); (err == nil) != c.works || api.lacksCredentials != c.lacks {
			t.Errorf("%s: a post returns %v, and lacksCredentials is %v; want success %v and %v", name, err, api.lacksCredentials, c.works, c.lacks)
		}
	}
}
