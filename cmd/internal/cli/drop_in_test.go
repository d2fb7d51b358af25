package cli_test

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"tocsin/cmd/internal/cli"
)

func TestDropInCommandLines(t *testing.T) {
	dir := writeFiles(t, "good.yml", goodConfig, "bad.yml", "route: {receiver: nobody}\n")
	good, bad := filepath.Join(dir, "good.yml"), filepath.Join(dir, "bad.yml")
	// Only the server knows this flag. The invalid value keeps the server from starting.
	const serverFlag, serverError = "--data.retention=0s", "--data.retention must be greater than 0"
	for _, c := range []struct {
		argv   []string
		code   int
		output string
	}{
		{[]string{"tocsin", serverFlag}, 1, serverError},
		{[]string{"tocsin", "--config.file", good, serverFlag}, 1, serverError},
		{[]string{"tocsin", "--no-web.systemd-socket", serverFlag}, 1, serverError},
		{[]string{"tocsin", "--no-such"}, 2, "unknown flag: --no-such"},
		{[]string{"tocsin", "--help"}, 0, "Cluster operations"},
		{[]string{"tocsin"}, 0, "Cluster operations"},
		{[]string{"/bin/alertmanager", serverFlag}, 1, serverError},
		{[]string{"/bin/alertmanager", "-h"}, 0, "--cluster.peer"},
		{[]string{"/bin/alertmanager", "--version"}, 0, "tocsin, version"},
		{[]string{"/bin/alertmanager", "server", serverFlag}, 1, serverError},
		{[]string{"/bin/alertmanager", "config", "check", good}, 0, "valid"},
		{[]string{"/bin/amtool", "check-config", good}, 0, "valid"},
		{[]string{"amtool.exe", "check-config", good, bad}, 1, "validation failed for 1 of 2 files"},
		{[]string{"/bin/amtool", "silence", "query"}, 2, "supports only `amtool check-config FILE...`"},
		{[]string{"/bin/amtool"}, 2, "supports only"},
	} {
		var out bytes.Buffer
		code := cli.MainAs(c.argv[0], c.argv[1:], cli.Streams{Out: &out, Err: &out})
		if code != c.code || !strings.Contains(out.String(), c.output) {
			t.Errorf("%q: exit code %d and output %q, want %d and %q", c.argv, code, out.String(), c.code, c.output)
		}
	}
}
