package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/prometheus/common/version"
	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/install"
	"tocsin/cmd/tocsin/docs"
)

// newHelpCmd replaces Cobra's help command with one that also shows help topics.
func newHelpCmd(s Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND | TOPIC]",
		Short: "Show help for a command or topic",
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			if len(args) == 0 {
				if err := root.Help(); err != nil {
					return err
				}
				return listTopics(s)
			}
			found, rest, err := root.Find(args)
			if err != nil || found == root || len(rest) > 0 {
				return showTopic(s, args)
			}
			found.InitDefaultHelpFlag()
			if err := found.Help(); err != nil {
				return err
			}
			return showTopicIfExists(s, args)
		},
		ValidArgsFunction: completeHelp,
	}
}

func showTopic(s Streams, args []string) error {
	topic, err := docs.Find(strings.Join(args, "-"))
	if err != nil {
		return usageErrorf("unknown command or help topic %q\nHint: run `tocsin help` for a list", strings.Join(args, " "))
	}
	_, err = fmt.Fprint(s.Out, topic.Text)
	return err
}

// showTopicIfExists prints the topic that has the same name as a command, if there is one.
func showTopicIfExists(s Streams, args []string) error {
	topic, err := docs.Find(strings.Join(args, "-"))
	if errors.Is(err, docs.ErrNoTopic) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.Out, "\n%s", topic.Text)
	return err
}

func listTopics(s Streams) error {
	topics, err := docs.Topics()
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "\nHelp topics (run `tocsin help TOPIC`):\n")
	list := newTable(s.Out)
	for _, t := range topics {
		list.row("  "+t.Name, t.Title)
	}
	return list.flush()
}

// completeHelp completes command and topic names.
func completeHelp(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	parent, _, err := cmd.Root().Find(args)
	if err != nil {
		parent = cmd.Root()
	}
	var out []string
	offer := func(name, description string) {
		if strings.HasPrefix(name, prefix) {
			out = append(out, name+"\t"+description)
		}
	}
	for _, sub := range parent.Commands() {
		if sub.IsAvailableCommand() {
			offer(sub.Name(), sub.Short)
		}
	}
	if topics, err := docs.Topics(); err == nil && len(args) == 0 {
		for _, t := range topics {
			offer(t.Name, t.Title)
		}
	}
	return out, cobra.ShellCompDirectiveNoFileComp
}

// Docs generates the shell completion scripts and a man page for every command.
func Docs() ([]install.Doc, error) {
	root := newRootCmd(Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard})
	var docs []install.Doc
	for _, c := range []struct {
		kind  install.DocKind
		name  string
		write func(io.Writer) error
	}{
		{install.BashCompletion, "tocsin", func(w io.Writer) error { return root.GenBashCompletionV2(w, true) }},
		{install.ZshCompletion, "_tocsin", root.GenZshCompletion},
		{install.FishCompletion, "tocsin.fish", func(w io.Writer) error { return root.GenFishCompletion(w, true) }},
	} {
		var b bytes.Buffer
		if err := c.write(&b); err != nil {
			return nil, fmt.Errorf("generate %s: %w", c.kind, err)
		}
		docs = append(docs, install.Doc{Kind: c.kind, Name: c.name, Text: b.Bytes()})
	}
	return appendManPages(root, docs)
}

func appendManPages(cmd *cobra.Command, docs []install.Doc) ([]install.Doc, error) {
	cmd.DisableAutoGenTag = true
	var b bytes.Buffer
	date := buildDate()
	header := &doc.GenManHeader{Section: "1", Source: "Tocsin " + app.Version(), Manual: "Tocsin", Date: &date}
	if err := doc.GenMan(cmd, header, &b); err != nil {
		return nil, fmt.Errorf("generate man page for %s: %w", cmd.CommandPath(), err)
	}
	docs = append(docs, install.Doc{
		Kind: install.ManPage,
		Name: strings.ReplaceAll(cmd.CommandPath(), " ", "-") + ".1",
		Text: b.Bytes(),
	})
	for _, child := range cmd.Commands() {
		if !child.IsAvailableCommand() || child.IsAdditionalHelpTopicCommand() {
			continue
		}
		var err error
		if docs, err = appendManPages(child, docs); err != nil {
			return nil, err
		}
	}
	return docs, nil
}

// buildDate returns the date for man pages. Using the build date keeps them reproducible.
func buildDate() time.Time {
	t, err := time.Parse("20060102-15:04:05", version.BuildDate)
	if err != nil {
		return time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	}
	return t
}

func newMonitoringCmd(s Streams) *cobra.Command {
	return newParentCmd("monitoring", "Print Prometheus rules and a Grafana dashboard that monitor Tocsin", newMonitoringRulesCmd(s), newMonitoringDashboardCmd(s))
}

func newMonitoringRulesCmd(s Streams) *cobra.Command {
	var job string
	cmd := &cobra.Command{
		Use:   "rules",
		Short: "Print alerting rules for Prometheus",
		Long: "Print alerting rules that monitor Tocsin, for use in Prometheus's rule_files. Alerts\n" +
			"that also exist for Alertmanager keep their names and meaning.",
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			text, err := docs.Rules(job)
			if err != nil {
				return usageError{fmt.Errorf("--job: %w", err)}
			}
			_, err = fmt.Fprint(s.Out, text)
			return err
		},
	}
	cmd.Flags().StringVar(&job, "job", "", "Name of the job that scrapes the nodes. By default, the rules match alertmanager and tocsin.")
	return cmd
}

func newMonitoringDashboardCmd(s Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "dashboard",
		Short: "Print a dashboard for Grafana",
		Long:  "Print a dashboard as JSON, to import into Grafana or to save in a provisioning directory.",
		Args:  noArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprint(s.Out, docs.Dashboard())
			return err
		},
	}
}
