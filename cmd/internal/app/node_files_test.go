package app_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/nodefiles"
	"tocsin/httpapi/doctor"
)

// A secret file that is added after the archive is named, until the node is archived again. The configuration
// is named only once the history may have lost the archive's version.
func TestOutdatedArchiveIsReported(t *testing.T) {
	later := time.Now().Add(time.Hour) // files have real times
	synctest.Test(t, func(t *testing.T) {
		dir, _ := filepath.EvalSymlinks(t.TempDir())
		main, key, list := dir+"/alertmanager.yml", dir+"/pager.key", dir+"/"+nodefiles.ListName
		registry := prometheus.NewRegistry()
		n := newTestClusterWith(t, 1, func(n *testNode) {
			n.opts.Settings.ConfigFile, n.opts.Registerer, n.opts.Gatherer = main, registry, registry
			for path, text := range map[string]string{key: "secret", main: `{route: {receiver: a}, receivers: [{name: a, webhook_configs: [
  {url: 'http://10.0.0.100:80/hook', http_config: {authorization: {credentials_file: pager.key}}}]}]}`} {
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}).nodes[0]
		if got := n.mustDo(t, "GET", adminPath+"/files", ""); !strings.Contains(got, `"`+key+`"`) || !strings.Contains(got, `"list":"`+list) {
			t.Errorf("the node lists %s, want %s and the list", got, key)
		}
		for _, c := range []struct {
			archived nodefiles.SavedList
			want     []string
			metric   string
		}{
			{nodefiles.SavedList{Paths: []string{main}, Time: later}, []string{"the last archive lacks " + key}, "1"},
			{nodefiles.SavedList{Paths: []string{key}, Time: later}, nil, "0"},
			{nodefiles.SavedList{Paths: []string{main, key}, Time: time.Unix(1, 0)}, []string{key + " has changed since the last archive"}, "1"},
		} {
			c.archived.File = list
			if err := c.archived.Save(); err != nil {
				t.Fatal(err)
			}
			got := findings(doctor.Diagnose(n.Examine(t.Context())), doctor.CheckArchiveAge)
			if !slices.Equal(got, c.want) {
				t.Errorf("after %+v, doctor reports %q, want %q", c.archived, got, c.want)
			}
			waitFor(t, 2*time.Minute, "the metric is "+c.metric, func() bool {
				return strings.Contains(n.mustDo(t, "GET", "/metrics", ""), "\ntocsin_archive_outdated_files "+c.metric+"\n")
			})
		}

		for i := range 20 {
			time.Sleep(time.Minute)
			text := fmt.Sprintf(`{route: {receiver: a}, receivers: [{name: a, webhook_configs: [{url: 'http://10.0.0.100:80/%d'}]}]}`, i)
			if err := errors.Join(os.WriteFile(main, []byte(text), 0o600), n.Reload(socketContext(t.Context()))); err != nil {
				t.Fatal(err)
			}
			got := findings(doctor.Diagnose(n.Examine(t.Context())), doctor.CheckArchiveAge)
			if slices.Contains(got, main+" has changed since the last archive") != (i == 19) {
				t.Errorf("after %d edits, doctor reports %q, want the main file only after 20", i+1, got)
			}
		}
	})
}
