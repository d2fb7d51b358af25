package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/config"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newConfigApply(r *remote) *cobra.Command {
	var p admin.Proposal
	cmd := &cobra.Command{
		Use:   "apply [FILE [tocsin.yml]]",
		Short: "Apply a configuration file and its templates to all nodes",
		Long: "Apply a configuration file and the templates that it names to all nodes, or with\n" +
			"--from-rev an older version again. All nodes change at once. A file that\n" +
			"says what runs already changes nothing and makes no version.\n\n" +
			"A tocsin.yml beside the file is applied with it. You can also name one, alone or as\n" +
			"the second file. A file that is not given stays as it is; an empty tocsin.yml removes.",
		Args: between(0, 2, "a configuration file, tocsin.yml or both"),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := propose(&p, args)
			if err != nil {
				return err
			}
			return r.apply(cmd, p, from)
		},
	}
	applyFlags(cmd, &p)
	cmd.Flags().Uint64Var(&p.FromRev, "from-rev", 0, "Bring this older version back instead of applying a file.")
	return cmd
}

func newConfigReload(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "reload",
		Short: "Have a node read its own configuration file again, and say what came of it",
		Long: "Have a node read its own configuration file (--config.file) again. If the file was\n" +
			"changed, the whole cluster runs it. The exit code is 0 only if the node then runs\n" +
			"what the file says. `systemctl reload tocsin` does this; `tocsin help config` says\n" +
			"when a file is taken for old.",
		Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				done := r.waiting("the nodes are asked whether they can load it")
				err := c.Reload(ctx)
				done()
				if err != nil {
					return err
				}
				return r.print(struct {
					Reloaded bool `json:"reloaded"`
				}{true}, func(t *table) { t.row("the node runs what its configuration file says") })
			})
		},
	}
}

func newConfigRollback(r *remote) *cobra.Command {
	var p admin.Proposal
	cmd := &cobra.Command{
		Use:   "rollback REV",
		Short: "Roll back to an older version",
		Long: "Roll back to an older version. This creates a new version, so you can undo it.\n" +
			"`tocsin config history` lists the versions.\n\n" +
			"Change the nodes' configuration files as well: after the next edit of one, a reload\n" +
			"proposes all that it says, and undoes the rollback.",
		Args: between(1, 1, "the number of a version"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if p.FromRev, err = parseRev(args[0]); err != nil {
				return err
			}
			if p.Comment == "" {
				p.Comment = "rollback to version " + args[0]
			}
			return r.apply(cmd, p, nil)
		},
	}
	applyFlags(cmd, &p)
	return cmd
}

// applyFlags are those of the commands that change the configuration.
func applyFlags(cmd *cobra.Command, p *admin.Proposal) {
	fs := cmd.Flags()
	fs.StringVarP(&p.Author, "author", "a", username(), "Who applies it.")
	fs.StringVarP(&p.Comment, "message", "m", "", "Why.")
	fs.Uint64Var(&p.BaseRev, "if-version", 0, "Only if this version is active now.")
	teamFlag(cmd, &p.Team)
	// The names of before.
	fs.StringVarP(&p.Comment, "comment", "c", "", "The same as --message.")
	fs.Uint64Var(&p.BaseRev, "if-rev", 0, "The same as --if-version.")
	for _, old := range []string{"comment", "if-rev"} {
		fs.Lookup(old).Hidden = true
	}
}

func teamFlag(cmd *cobra.Command, team *string) {
	cmd.Flags().StringVar(team, "team", "", "Only the file of this team: see \"tocsin help teams\".")
}

// fileStays is printed when an older version runs again: a file does not follow.
const fileStays = "The nodes' configuration files were not changed. Change them as well: after the next edit of one, a reload proposes all that\n" +
	"it says, which undoes this. `tocsin config diff` shows what this changed"

// apply has the cluster run a proposal.
func (r *remote) apply(cmd *cobra.Command, p admin.Proposal, from sources) error {
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		done := r.waiting("the nodes are asked whether they can load it")
		v, err := c.ApplyConfig(ctx, p)
		done()
		if err != nil {
			return r.withProblems(err, from)
		}
		r.warnOfFiles(v.FileWarnings, from)
		err = r.print(v, func(t *table) {
			if v.Unchanged {
				t.row(fmt.Sprintf("nothing to change: version %d says this already", v.Rev))
				return
			}
			t.row(fmt.Sprintf("version %d is active", v.Rev))
		})
		if p.FromRev != 0 && p.Team == "" && !v.Unchanged {
			fmt.Fprintln(r.Err, fileStays)
		}
		return err
	})
}

// sources are the paths that the user gave, by the names that the files have in a version.
type sources map[string]string

// propose fills p with the files that the arguments name, unless it has the number
// of a version: one of the two.
func propose(p *admin.Proposal, args []string) (sources, error) {
	if (len(args) > 0) == (p.FromRev != 0) {
		return nil, usagef("give a configuration file or --from-rev, one of them")
	}
	if p.Team != "" && len(args) > 0 {
		return proposeTeam(p, args)
	}
	from := make(sources)
	for _, file := range args {
		name := config.MainFile
		if text, ok := extensionsIn(file); ok {
			name, p.Tocsin = config.ExtensionsFile, &text
		}
		if from[name] != "" {
			return nil, usagef("of two files one is the main file, and the other is named %s", config.ExtensionsFile)
		}
		from[name] = file
	}
	if from[config.MainFile] == "" {
		return from, nil
	}
	return from, bundle(p, from)
}

func proposeTeam(p *admin.Proposal, args []string) (sources, error) {
	if len(args) > 1 {
		return nil, usagef("--team takes one file")
	}
	text, err := os.ReadFile(args[0])
	if err != nil {
		return nil, fmt.Errorf("read the team's file: %w", err)
	}
	p.YAML = string(text)
	return sources{config.TeamFile(p.Team): args[0]}, nil
}

// extensionsIn is the text of a file, if that is a tocsin.yml. It reads no other: that may be a pipe.
func extensionsIn(file string) (string, bool) {
	if filepath.Base(file) != config.ExtensionsFile {
		return "", false
	}
	text, err := os.ReadFile(file)
	return string(text), err == nil && !config.HasRoute(text)
}

// bundle fills p with the main file, its templates and, unless p has one, the tocsin.yml beside it.
func bundle(p *admin.Proposal, from sources) error {
	file := from[config.MainFile]
	v, err := config.Bundle(file)
	if err != nil {
		return err
	}
	if len(v.YAML) == 0 {
		return config.Check(file, nil) // a node would take it for one that was not given
	}
	p.YAML = string(v.YAML)
	for _, t := range v.Templates {
		p.Templates = append(p.Templates, admin.Template{Name: t.Name, Text: string(t.Text)})
		if !filepath.IsAbs(t.Name) {
			from[t.Name] = filepath.Join(filepath.Dir(file), filepath.FromSlash(t.Name))
		}
	}
	if text := string(v.Tocsin); v.Tocsin != nil && p.Tocsin == nil {
		p.Tocsin, from[config.ExtensionsFile] = &text, config.ExtensionsPath(file)
	}
	return nil
}

// refusal is why a node refused something, for programs.
type refusal struct {
	Error    string           `json:"error"`
	Hint     string           `json:"hint,omitempty"`
	Problems []config.Problem `json:"problems,omitempty"`
}

// withProblems writes the problems of a refused configuration, one a line, with
// the names of the files as the user gave them; all of it where the output is JSON.
func (con *console) withProblems(err error, from sources) error {
	var refused *client.Error
	if !errors.As(err, &refused) {
		return err
	}
	out := refusal{Error: refused.Message, Hint: refused.Next}
	for _, p := range refused.Problems {
		p.File = from.path(p.File)
		out.Problems = append(out.Problems, config.Problem(p))
		fmt.Fprintln(con.Err, config.Problem(p))
	}
	if con.output == asJSON {
		if err := printJSON(con.Out, out); err != nil {
			return err
		}
	}
	return err
}

// warnOfFiles writes a node's warnings as `config check` would.
func (con *console) warnOfFiles(warnings config.Problems, from sources) {
	all := misnamed(from[config.MainFile])
	for _, p := range warnings {
		p.File = from.path(p.File)
		all = append(all, p)
	}
	con.warn("warning: ", all)
}

// path is where the user has the file that a node knows by name.
func (s sources) path(name string) string { return cmp.Or(s[name], name) }
