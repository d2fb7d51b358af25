package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newConfig(s Streams) *cobra.Command {
	cmd, r := attach(group("config", "Check, show and change the cluster's configuration"), s)
	cmd.AddCommand(
		newConfigCheck(r), newConfigPlan(r), newConfigApply(r), newConfigReload(r), newConfigRollback(r),
		newConfigShow(r), newConfigHistory(r), newConfigDiff(r), newConfigRoutes(r), newConfigExport(r),
	)
	return cmd
}

func newConfigShow(r *remote) *cobra.Command {
	var rev uint64
	cmd := &cobra.Command{
		Use:   "show [REV]",
		Short: "Show what the cluster runs, or an older version, secrets masked",
		Args:  between(0, 1, "the number of one version"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				var err error
				if rev, err = parseRev(args[0]); err != nil {
					return err
				}
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				v, err := c.Config(ctx, rev)
				if err != nil {
					return err
				}
				r.printf("# version %d, %s, by %s: %s\n%s", v.Rev, when(v.At), dash(v.Author), dash(v.Comment), v.YAML)
				for _, f := range furtherFiles(&v) {
					r.printf("---\n# %s\n%s", f.Name, f.Text)
				}
				r.sayFileDiffers(&v)
				if r.output == asJSON {
					return printJSON(r.Out, v)
				}
				return nil
			})
		},
	}
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Another version than the active one.")
	return cmd
}

// furtherFiles are those of a version that only Tocsin reads.
func furtherFiles(v *admin.ConfigVersion) []admin.Template {
	var files []admin.Template
	if v.Tocsin != "" {
		files = append(files, admin.Template{Name: config.ExtensionsFile, Text: v.Tocsin})
	}
	for _, t := range v.Teams {
		files = append(files, admin.Template{Name: config.TeamFile(filepath.Base(t.Name)), Text: t.Text})
	}
	return files
}

// sayFileDiffers says how to have the cluster run the node's file instead of v.
func (con *console) sayFileDiffers(v *admin.ConfigVersion) {
	if f := v.DifferingFile; f != "" {
		fmt.Fprintf(con.Err, "%s on the node that answered says something else: `tocsin config apply %s` there has the cluster run it, `tocsin config plan %s` shows the difference\n", f, f, f)
	}
}

// parseRev reads the number of a version.
func parseRev(text string) (uint64, error) {
	rev, err := strconv.ParseUint(text, 10, 64)
	if err != nil || rev == 0 {
		return 0, usagef("%q is not the number of a version: `tocsin config history` lists them", text)
	}
	return rev, nil
}

func newConfigHistory(r *remote) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List the versions of the configuration, newest first",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > 1000 {
				return usagef("--limit must be from 1 to 1000, not %d", limit)
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				versions, err := c.ConfigHistory(ctx, limit)
				if err != nil {
					return err
				}
				return r.print(versions, func(t *table) { versionRows(t, versions) })
			})
		},
	}
	cmd.Flags().IntVarP(&limit, "limit", "n", 20, "How many, from 1 to 1000.")
	return cmd
}

func versionRows(t *table, versions []admin.ConfigVersion) {
	t.row("REV", "ACTIVE", "HASH", "AT", "AUTHOR", "COMMENT")
	for i := range versions {
		v := &versions[i]
		t.row(strconv.FormatUint(v.Rev, 10), yesNo(v.Active), v.Hash, when(v.At), dash(v.Author), dash(v.Comment))
	}
}

func newConfigExport(r *remote) *cobra.Command {
	var rev uint64
	cmd := &cobra.Command{
		Use:   "export FOLDER",
		Short: "Write what the cluster runs into a folder, as Alertmanager reads it",
		Long: "Write the active version into a folder: alertmanager.yml, which Alertmanager reads\n" +
			"too, its templates and tocsin.yml. Secrets are masked, since nodes never give them\n" +
			"out: put them in before you use it.",
		Args: between(1, 1, "a folder"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				v, err := c.Config(ctx, rev)
				if err != nil {
					return err
				}
				files, err := export(&v, args[0])
				if err != nil {
					return err
				}
				r.sayFileDiffers(&v)
				return r.print(files, func(t *table) {
					for _, f := range files {
						t.row(f)
					}
				})
			})
		},
	}
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Another version than the active one.")
	return cmd
}

// export writes a version's files into folder, over none that is there, and
// returns their names.
func export(v *admin.ConfigVersion, folder string) ([]string, error) {
	files := append([]admin.Template{{Name: config.MainFile, Text: v.YAML}}, furtherFiles(v)...)
	for _, t := range v.Templates {
		files = append(files, admin.Template{Name: filepath.Base(t.Name), Text: t.Text})
	}
	var written []string
	for _, f := range files {
		name := filepath.Join(folder, f.Name)
		if err := writeNew(name, f.Text); err != nil {
			return nil, fmt.Errorf("export configuration: %w", err)
		}
		written = append(written, name)
	}
	return written, nil
}

func writeNew(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return cmp.Or(err, f.Close())
}

func newConfigCheck(r *remote) *cobra.Command {
	var team string
	cmd := &cobra.Command{
		Use:   "check FILE...",
		Short: "Find all that is wrong with configuration files, without a node",
		Long: "Find all that is wrong with configuration files, without a node. A main file and\n" +
			"the tocsin.yml beside it are checked together.\n\n" +
			"Files that a configuration names (url_file, password_file, ca_file, templates) are\n" +
			"looked for on this machine, as the user that you are. It cannot know what is on the\n" +
			"nodes, so one that cannot be read here is a warning on the standard error\n" +
			"(\"missing_files\" with -o json) and does not change the exit code. A node that is\n" +
			"to found a cluster refuses it, and so do `tocsin config apply` and `tocsin config\n" +
			"plan`, which ask the nodes.\n\n" +
			"What is valid and cannot work is a warning, too (\"warnings\"): mail addresses that\n" +
			"nothing can be sent to, placeholders such as ${NAME} that are not filled in, a second\n" +
			"document in the file, and calls of missing templates where no receiver needs them.",
		Args: between(1, -1, "configuration files"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := config.InitMode(config.ModeDefault, nil); err != nil {
				return err
			}
			bad, check := 0, r.check
			if team != "" {
				check = r.checkTeam
			}
			for _, file := range args {
				if err := check(file); err != nil {
					fmt.Fprintln(r.Err, err)
					bad++
					if err := r.printProblems(file, err); err != nil {
						return err
					}
				}
			}
			if bad > 0 {
				return fmt.Errorf("%d of %d files cannot be used", bad, len(args))
			}
			return nil
		},
	}
	teamFlag(cmd, &team)
	return cmd
}

func (r *remote) checkTeam(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("read the team's file: %w", err)
	}
	if err := config.CheckTeam(file, text).Err(); err != nil {
		return err
	}
	return r.goodAlone(file, "its matchers and templates")
}

// check says what is in a file; the error is all that is wrong with it.
func (r *remote) check(file string) error {
	if text, ok := extensionsIn(file); ok {
		return r.checkExtensions(file, text)
	}
	v, err := config.Bundle(file)
	if err != nil {
		return err
	}
	o := config.Options{BaseDir: filepath.Dir(file), Elsewhere: true}
	if err := config.CheckVersion(file, v, o).Err(); err != nil {
		return err
	}
	loaded, err := config.Load(v, o)
	if err != nil {
		return err
	}
	missing, warnings := missingFiles(file, v, o), append(config.Warnings(file, v), misnamed(file)...)
	r.warn("warning: on this machine: ", missing)
	r.warn("warning: ", warnings)
	return r.print(summary(file, v, loaded, missing, warnings), func(t *table) {
		t.row(fmt.Sprintf("%s: good: %d receivers, %d inhibit rules, %d templates",
			file, len(loaded.ReceiverNames), len(loaded.InhibitRules), len(v.Templates)))
		if e := &loaded.Extensions; v.Tocsin != nil {
			t.row(fmt.Sprintf("%s: good: %d receivers, %d heartbeats, %d pings, %d teams",
				config.ExtensionsPath(file), len(e.Receivers), len(e.Heartbeats), len(e.Pings), len(e.Teams)))
		}
	})
}

// misnamed warns of a tocsin.yaml beside a main file; main may be empty.
func misnamed(main string) config.Problems {
	file := filepath.Join(filepath.Dir(main), "tocsin.yaml")
	if text, err := os.ReadFile(file); main == "" || err != nil || config.HasRoute(text) {
		return nil
	}
	return config.Problems{{File: file, Message: "this file is not read; name it " + config.ExtensionsFile}}
}

// checkExtensions checks a tocsin.yml with the main file beside it, or else alone.
func (r *remote) checkExtensions(file, text string) error {
	main := filepath.Join(filepath.Dir(file), config.MainFile)
	if _, err := os.Stat(main); err == nil {
		return r.check(main)
	}
	if err := config.CheckExtensions(file, []byte(text)).Err(); err != nil {
		return err
	}
	return r.goodAlone(file, "the names of its receivers")
}

// goodAlone says that a file is good, but for what only the cluster can check.
func (con *console) goodAlone(file, unchecked string) error {
	return con.print(map[string]string{"file": file, "unchecked": unchecked}, func(t *table) {
		t.row(fmt.Sprintf("%s: good by itself; `tocsin config plan` also checks %s", file, unchecked))
	})
}

// warn writes problems that do not keep a configuration from being used.
func (con *console) warn(kind string, ps config.Problems) {
	for _, p := range ps {
		if con.output != asJSON {
			p.Message = kind + p.Message
			fmt.Fprintln(con.Err, p)
		}
	}
}

// badFile is a file that cannot be used, for programs.
type badFile struct {
	File     string          `json:"file"`
	Problems config.Problems `json:"problems"`
}

// printProblems writes what is wrong with a file where the output is JSON.
func (con *console) printProblems(file string, err error) error {
	if con.output != asJSON {
		return nil
	}
	out := badFile{File: file}
	if !errors.As(err, &out.Problems) {
		out.Problems = config.Problems{{File: file, Message: err.Error()}}
	}
	return printJSON(con.Out, out)
}

// missingFiles are the files that a good configuration names and that cannot be read
// here, each where it is named.
func missingFiles(file string, v *model.ConfigVersion, o config.Options) config.Problems {
	o.NeedFiles, o.Elsewhere = true, false
	return config.CheckVersion(file, v, o)
}

func summary(file string, v *model.ConfigVersion, c *config.Config, missing, warnings config.Problems) any {
	return struct {
		File         string          `json:"file"`
		Receivers    int             `json:"receivers"`
		InhibitRules int             `json:"inhibit_rules"`
		Templates    int             `json:"templates"`
		MissingFiles config.Problems `json:"missing_files,omitempty"`
		Warnings     config.Problems `json:"warnings,omitempty"`
	}{file, len(c.ReceiverNames), len(c.InhibitRules), len(v.Templates), missing, warnings}
}
