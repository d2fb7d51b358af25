package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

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
