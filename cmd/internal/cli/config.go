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
		Short: "Show the active configuration or an older version, with secrets masked",
		Args:  between(0, 1, "at most one version number"),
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
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Version to show. Defaults to the active version.")
	return cmd
}

// extensionFiles returns the files of v that Alertmanager does not read: tocsin.yml and the team
// files.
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

// warnIfFileDiffers warns if the configuration file on the responding node differs from v.
func (con *console) sayFileDiffers(v *admin.ConfigVersion) {
	if f := v.DifferingFile; f != "" {
		fmt.Fprintf(con.Err, "Warning: %s on the responding node differs from this version.\n"+
			"Hint: on that node, run `tocsin config plan %s` to see the difference, or `tocsin config apply %s` to apply it.\n", f, f, f)
	}
}

// parseRev parses a configuration version number.
func parseRev(text string) (uint64, error) {
	rev, err := strconv.ParseUint(text, 10, 64)
	if err != nil || rev == 0 {
		return 0, usagef("invalid version number %q\nHint: `tocsin config history` lists the versions", text)
	}
	return rev, nil
}

func newConfigHistory(r *remote) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List configuration versions, newest first",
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
	cmd.Flags().IntVarP(&limit, "limit", "n", 20, "Maximum number of versions, from 1 to 1000.")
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
		Use:   "export DIRECTORY",
		Short: "Export the active configuration to a directory",
		Long: "Export the active configuration to a directory: alertmanager.yml, its templates and\n" +
			"tocsin.yml. Secrets are masked because nodes never reveal them. Fill them in before\n" +
			"you use the files.",
		Args: between(1, 1, "a directory"),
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
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Version to export. Defaults to the active version.")
	return cmd
}

// exportConfig writes the files of v to dir and returns their paths. It fails rather than overwrite
// a file.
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
		Short: "Validate configuration files offline",
		Long: "Validate configuration files without contacting a node. A main file is checked\n" +
			"together with the tocsin.yml in the same directory.\n\n" +
			"Referenced files (url_file, password_file, ca_file, templates) are read on this\n" +
			"machine as the current user. They may exist only on the nodes, so an unreadable\n" +
			"file is a warning (\"missing_files\" with -o json) and does not affect the exit code.\n" +
			"It is an error for `tocsin config apply`, `tocsin config plan` and a node that\n" +
			"bootstraps a cluster.\n\n" +
			"Settings that are valid but cannot work are also warnings (\"warnings\"): undeliverable\n" +
			"email addresses, unexpanded placeholders such as ${NAME}, a second YAML document,\n" +
			"and references to missing templates that no receiver uses.",
		Args: between(1, -1, "at least one configuration file"),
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
				return fmt.Errorf("validation failed for %d of %s", bad, count(len(args), "file"))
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
		return fmt.Errorf("read team file: %w", err)
	}
	if err := config.CheckTeam(file, text).Err(); err != nil {
		return err
	}
	return r.goodAlone(file, "its matchers and templates")
}

// checkConfigFile validates file and prints a summary. The error lists all problems.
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
		t.row(fmt.Sprintf("%s: valid: %s, %s, %s", file,
			count(len(loaded.ReceiverNames), "receiver"), count(len(loaded.InhibitRules), "inhibit rule"), count(len(v.Templates), "template")))
		if e := &loaded.Extensions; v.Tocsin != nil {
			t.row(fmt.Sprintf("%s: valid: %s, %s, %s, %s", config.ExtensionsPath(file),
				count(len(e.Receivers), "receiver"), count(len(e.Heartbeats), "heartbeat"), count(len(e.Pings), "ping"), count(len(e.Teams), "team")))
		}
	})
}

// misnamedExtensions returns a warning if there is a tocsin.yaml next to the main file, whose path
// may be empty.
func misnamed(main string) config.Problems {
	file := filepath.Join(filepath.Dir(main), "tocsin.yaml")
	if text, err := os.ReadFile(file); main == "" || err != nil || config.HasRoute(text) {
		return nil
	}
	return config.Problems{{File: file, Message: "this file is ignored; rename it to " + config.ExtensionsFile}}
}

// checkExtensionsFile validates a tocsin.yml, together with the main file in the same directory if
// there is one.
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

// printPartialCheck reports that file is valid, apart from what only the cluster can check.
func (con *console) goodAlone(file, unchecked string) error {
	return con.print(map[string]string{"file": file, "unchecked": unchecked}, func(t *table) {
		t.row(fmt.Sprintf("%s: valid on its own; `tocsin config plan` also checks %s", file, unchecked))
	})
}

// printWarnings prints non-fatal problems to stderr, unless the output format is JSON.
func (con *console) warn(kind string, ps config.Problems) {
	for _, p := range ps {
		if con.output != asJSON {
			p.Message = kind + p.Message
			fmt.Fprintln(con.Err, p)
		}
	}
}

// invalidFile is the JSON output for a file that failed validation.
type badFile struct {
	File     string          `json:"file"`
	Problems config.Problems `json:"problems"`
}

// printProblemsJSON prints the problems in err if the output format is JSON.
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

// missingFiles returns a problem for each file that a valid configuration references and that is
// unreadable on this machine.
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
