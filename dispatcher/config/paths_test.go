package config_test

import (
	"path/filepath"
	"testing"

	"tocsin/dispatcher/config"
)

// Relative paths in each file start at that file's directory.
func TestExtensionsInAnotherDirectory(t *testing.T) {
	const main = "route: {receiver: r, routes: [{receiver: f}]}\nreceivers: [{name: f}, {name: r, webhook_configs: [{url: 'http://a', http_config: {authorization: {credentials_file: main.token}}}]}]\n"
	const extensions = "receivers: {f: {forward: {to: ['https://am.example.com'], http_config: {authorization: {credentials_file: forward.token}}}}}\n"
	for name, c := range map[string]struct {
		mainDir, extensions string
		explicit            bool
	}{
		"same directory":      {"etc", "etc/tocsin.yml", false},
		"prometheus-operator": {"config_out", "config/tocsin.yml", false},
		"flag":                {"config_out", "other/extra.yaml", true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeFiles(t, map[string]string{
				c.mainDir + "/am.yml":     main,
				c.mainDir + "/main.token": "a",
				c.extensions:              extensions,

				filepath.Dir(c.extensions) + "/forward.token": "b",
			})
			files := config.Paths{Main: filepath.Join(dir, c.mainDir, "am.yml")}
			if c.explicit {
				files.Extensions = filepath.Join(dir, c.extensions)
			}
			v, err := files.Bundle()
			if err != nil || string(v.Tocsin) != extensions {
				t.Fatalf("Bundle() = %+v, %v; want a version with tocsin.yml", v, err)
			}
			if ps := files.Check(v, files.Options(config.Options{NeedFiles: true})); len(ps) > 0 {
				t.Errorf("Check() = %v, want no problems", ps)
			}
			v.Tocsin = []byte("receivers: {nobody: {}}\n")
			wantProblems(t, files.Check(v, config.Options{Elsewhere: true}), filepath.Join(dir, c.extensions)+":1:")
		})
	}
}
