package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"tocsin/cmd/internal/app"
)

// MainAs is like [Main], for a binary that was started under the given name or path. Images and
// archives link the binary as alertmanager and amtool, because deployment tools run those names.
func MainAs(program string, args []string, s Streams) int {
	switch strings.TrimSuffix(filepath.Base(program), ".exe") {
	case "alertmanager":
		// Commands still work, because some installations have the binary only under this name.
		if len(args) == 0 || strings.HasPrefix(args[0], "-") {
			args = slices.Concat([]string{"server"}, args)
		}
	case "amtool":
		if len(args) == 0 || args[0] != "check-config" {
			fmt.Fprint(s.Err, amtoolNotice)
			return exitUsage
		}
		// amtool reads no secret files, and tools run it before they have copied them.
		args = slices.Concat([]string{"config", "check", "--allow-missing-files"}, args[1:])
	}
	return Main(args, s)
}

const amtoolNotice = "amtool: this binary is Tocsin, and under the name amtool it supports only `amtool check-config FILE...`\n" +
	"Hint: use `tocsin alert`, `tocsin silence` or `tocsin config`, or install Prometheus's amtool, which works with Tocsin.\n"

// withImpliedServer inserts the server command if args starts with one of its flags. Alertmanager
// has no commands, so its charts and operators pass only flags.
func withImpliedServer(args []string) []string {
	if len(args) == 0 || !strings.HasPrefix(args[0], "--") {
		return args
	}
	serverFlags := pflag.NewFlagSet("server", pflag.ContinueOnError)
	app.RegisterFlags(serverFlags)
	if name, _, _ := strings.Cut(args[0][2:], "="); serverFlags.Lookup(name) == nil {
		return args
	}
	return slices.Concat([]string{"server"}, args)
}
