package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/app"
	"tocsin/dispatcher/config"
	"tocsin/httpapi/client"
	"tocsin/httpapi/doctor"
)

// doctorFlags say where to look where the node does not answer.
type doctorFlags struct {
	folder, config string
	all            bool
}

func newDoctor(s Streams) *cobra.Command {
	cmd, r := attach(&cobra.Command{
		Use:   "doctor [URL...]",
		Short: "Find what is wrong with the nodes and their machines, and say what to do",
		Long: `Ask a node how all nodes of its cluster are, and judge what they say: ports,
addresses, clocks, receivers that one node does not reach, sources that reach one
node only, replica labels, disks, permissions. With URLs these nodes are asked.
A node that does not answer is looked at from outside, as far as this machine
shows: run it on the machine of that node. Nothing is changed, and nothing is
sent to a receiver.

The exit code is 2 if something is broken, 1 if something should be looked at, and
0 otherwise.`,
		Args: between(0, 64, "up to 64 URLs of nodes"),
	}, s)
	defaults := app.DefaultSettings()
	var f doctorFlags
	cmd.Flags().StringVar(&f.folder, "storage.path", defaults.DataDir, "Data folder of this machine's node, to look at if it does not answer.")
	cmd.Flags().StringVar(&f.config, "config.file", defaults.ConfigFile, "Configuration file of this machine's node, to look at if it does not answer.")
	cmd.Flags().BoolVar(&f.all, "all", false, "Also show what is well.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			args = []string{r.address}
		}
		return r.doctor(cmd, args, &f)
	}
	return cmd
}

// doctor asks the nodes at the addresses, or looks at this machine if none
// answers, and says what it makes of it.
func (r *remote) doctor(cmd *cobra.Command, addresses []string, f *doctorFlags) error {
	heard, err := r.consult(cmd, addresses)
	if err != nil {
		return err
	}
	checks := append(heard.checks, doctor.Diagnose(merge(heard.answers))...)
	if heard.nobody {
		checks = append(checks, f.look(cmd.Context())...)
	}
	doctor.Sort(checks)
	if err := r.printChecks(checks, f.all); err != nil {
		return err
	}
	if code := doctor.ExitCode(checks); code != 0 {
		return exitCode(code)
	}
	return nil
}

// consulted is what came of asking nodes: their answers, and what is wrong with
// those that gave none. nobody: not even a refusal came back.
type consulted struct {
	answers []doctor.Response
	checks  []doctor.Check
	nobody  bool
}

// consult asks nodes how they and their peers are. That one does not answer is a
// check; an error is a mistake of the command line.
func (r *remote) consult(cmd *cobra.Command, addresses []string) (consulted, error) {
	out := consulted{nobody: true}
	for _, address := range addresses {
		r.address = address
		err := r.call(cmd, func(ctx context.Context, c *client.Client) error {
			more, err := c.Doctor(ctx)
			out.answers = append(out.answers, more...)
			return err
		})
		var no *client.Error
		out.nobody = out.nobody && err != nil && !errors.As(err, &no)
		switch {
		case errors.Is(err, errUsage):
			return out, err
		case err != nil:
			out.checks = append(out.checks, doctor.Check{
				Name: doctor.CheckNode, Node: address, Result: doctor.Fail, Finding: err.Error(), Fix: unheard(err),
			})
		}
	}
	return out, nil
}

// unheard is what to do about a node that gave no facts. One that refuses to, runs.
func unheard(err error) string {
	var no *client.Error
	if !errors.As(err, &no) {
		return "on that machine: `systemctl status tocsin`, `journalctl -u tocsin -n 50`"
	}
	switch no.Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return "the node runs, and does not let you ask: give a token of the role operator or admin with --token-file FILE or TOCSIN_TOKEN_FILE (`tocsin token list` on a node shows those that are valid), or run it with sudo on the node itself"
	case http.StatusTooManyRequests:
		return "the node runs, and too many wrong tokens came from here: ask again in a minute with a right one, --token-file FILE"
	default:
		return "the node runs: `journalctl -u tocsin -n 50` on its machine says why it does not answer this"
	}
}

// merge is one answer a node: facts before errors.
func merge(answers []doctor.Response) []doctor.Response {
	id := func(a doctor.Response) string {
		if a.Facts != nil {
			return string(a.Facts.Node.ID)
		}
		return a.ID
	}
	var out []doctor.Response
	for _, a := range answers {
		i := slices.IndexFunc(out, func(b doctor.Response) bool { return id(a) == id(b) })
		switch {
		case i < 0:
			out = append(out, a)
		case out[i].Facts == nil:
			out[i] = a
		}
	}
	return out
}

// look is what this machine shows of a node that does not answer.
func (f *doctorFlags) look(ctx context.Context) []doctor.Check {
	const here = "this machine"
	var checks []doctor.Check
	switch _, err := os.Stat(f.folder); {
	case err != nil:
		checks = append(checks, doctor.Check{
			Name: doctor.CheckDisk, Node: here, Result: doctor.Unknown, Finding: "there is no data folder " + f.folder + " to look at: " + err.Error(),
			Fix: "say where it is with --storage.path, as the unit file does",
		})
	default:
		m := doctor.InspectMachine(ctx, f.folder)
		m.OpenFiles, m.FilesLimit = 0, 0 // of this command, not of the node
		checks = append(checks, doctor.DiagnoseMachine(here, &m)...)
	}
	return append(checks, f.lookAtConfig())
}

func (f *doctorFlags) lookAtConfig() doctor.Check {
	c := doctor.Check{Name: doctor.CheckFile, Node: "this machine", Result: doctor.OK, Finding: f.config + " can be loaded"}
	file, err := config.Bundle(f.config)
	if err != nil {
		c.Result, c.Finding, c.Fix = doctor.Unknown, err.Error(), "say where it is with --config.file, as the unit file does"
		return c
	}
	problems := config.CheckVersion(f.config, file, config.Options{BaseDir: filepath.Dir(f.config)})
	if err := problems.Err(); err != nil {
		c.Result, c.Finding = doctor.Fail, fmt.Sprintf("%d problems, the first: %s", len(problems), problems[0])
		c.Fix = "`tocsin config check " + f.config + "` shows all; a node that is to found a cluster does not start with it"
	}
	return c
}

// printChecks shows a table with the next steps below it, or JSON.
func (con *console) printChecks(checks []doctor.Check, all bool) error {
	if con.output == asJSON {
		return con.print(checks, nil)
	}
	well := 0
	err := con.print(nil, func(t *table) {
		t.row("RESULT", "CHECK", "NODE", "FINDING")
		for i := range checks {
			c := &checks[i]
			if c.Result == doctor.OK && !all {
				well++
				continue
			}
			t.row(strings.ToUpper(string(c.Result)), c.Name, cmp.Or(c.Node, "-"), c.Finding)
		}
	})
	if err != nil {
		return err
	}
	con.printf("\n")
	if well > 0 {
		con.printf("%d checks passed (show them with --all).\n", well)
	}
	said := map[string]bool{}
	for i := range checks {
		if c := &checks[i]; c.Fix != "" && !said[c.Name+c.Fix] {
			said[c.Name+c.Fix] = true
			con.printf("%s: %s\n", c.Name, c.Fix)
		}
	}
	return nil
}
