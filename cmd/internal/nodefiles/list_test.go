package nodefiles_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/dispatcher/config"
)

// newTree creates files in a new directory, for which ROOT stands. A content of "-> TARGET" makes a link.
func newTree(t *testing.T, files map[string]string) string {
	t.Helper()
	root, _ := filepath.EvalSymlinks(t.TempDir())
	for name, text := range files {
		path, text := filepath.Join(root, name), strings.ReplaceAll(text, "ROOT", root)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		for dir := filepath.Dir(path); dir != root; dir = filepath.Dir(dir) {
			os.Chmod(dir, 0o755) // whatever the umask is
		}
		if target, ok := strings.CutPrefix(text, "-> "); ok {
			err = errors.Join(err, os.Symlink(target, path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(text), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestList(t *testing.T) {
	needed := map[string]string{
		"tocsin/alertmanager.yml": `{templates: [t/*.tmpl, ROOT/prometheus/*.tmpl], route: {receiver: a}, receivers: [
  {name: a, pagerduty_configs: [{routing_key_file: ROOT/prometheus/pager.key, http_config: {tls_config: {ca_file: /dev/null}}}]},
  {name: unused, webhook_configs: [{url_file: ROOT/prometheus/unused.url}, {url_file: ROOT/missing}, {url_file: ROOT/loop}]}]}`,
		"tocsin/tocsin.yml": `{access: {tokens: [{name: p, role: ingest, secret_file: p.token}]},
  teams: {db: {matchers: [team="db"], secrets_dir: ROOT/db}, web: {matchers: [team="web"]}}}`,
		"tocsin/p.token": "", "tocsin/t/a.tmpl": "", "tocsin/files.list": "",
		"tocsin/web.yml":     "{tls_server_config: {cert_file: ROOT/live/node.pem, key_file: node.key}, basic_auth_users: {a: b}}",
		"tocsin/cluster.yml": "{tls_server_config: {client_ca_file: ca.pem}, tls_client_config: {ca_file: ca2.pem}}",
		"tocsin/node.key":    "", "tocsin/ca.pem": "", "tocsin/ca2.pem": "",
		"live": "-> certs/live", "certs/live/node.pem": "-> ../archive/node1.pem", "certs/archive/node1.pem": "",
		"prometheus/b.tmpl": "", "prometheus/pager.key": "", "prometheus/unused.url": "",
		"db/not yet used.key": "", "db/sub/key": "", "db/escape": "-> ROOT/shadow",
		"systemd/system/alertmanager.service":              "[Service]\nEnvironmentFile=-ROOT/env\nEnvironmentFile=-ROOT/none\n",
		"systemd/system/alertmanager.service.d/proxy.conf": "LoadCredential=key:ROOT/credential\r\n",
		"env": "", "credential": "",
	}
	all := map[string]string{"shadow": "", "loop": "-> loop", "prometheus/prometheus.yml": "", "certs/archive/node2.pem": "", "systemd/system/other.service": ""}
	want := []string{"db", "db/sub", "prometheus"} // the last is private
	for name, text := range needed {
		all[name], want = text, append(want, name)
	}
	root := newTree(t, all)
	os.Chmod(root+"/prometheus", 0o750)
	files := config.Paths{Main: root + "/tocsin/alertmanager.yml"}
	v, err := files.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	running, err := config.Load(v, files.Options(config.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	web, cluster := root+"/tocsin/web.yml", root+"/tocsin/cluster.yml"
	others := slices.Concat([]string{web, cluster, ""}, nodefiles.NamedIn(web), nodefiles.NamedIn(cluster), nodefiles.UnitFiles(root+"/systemd/system", "alertmanager", install.EnvFile))
	var got []string
	for _, path := range nodefiles.WithUnitInputs(nodefiles.List(files, running, append(others, "/etc/ssl/certs/ca-certificates.crt")...)) {
		if path == "" || !strings.HasPrefix(root, path) { // the test's directory may be private
			got = append(got, strings.TrimPrefix(path, root+"/"))
		}
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("List() = %q\nwant %q", got, want)
	}
}

// The unit of `tocsin install` names the binary of its machine, and would override that of a package.
func TestUnitFilesOfTocsin(t *testing.T) {
	root := newTree(t, map[string]string{"tocsin.service": "", "tocsin.service.d/a.conf": ""})
	if got, want := nodefiles.UnitFiles(root, "tocsin", install.EnvFile), []string{root + "/tocsin.service.d/a.conf", install.EnvFile}; !slices.Equal(got, want) {
		t.Errorf("UnitFiles() = %q, want %q", got, want)
	}
}
