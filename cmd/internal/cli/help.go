package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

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
			isCommand := err == nil && found != root && len(rest) == 0
			topic, err := docs.Find(strings.Join(args, "-"))
			switch {
			case err == nil:
				if isCommand {
					topic.Text += fmt.Sprintf("\nFor the usage of the command, run `%s --help`.\n", found.CommandPath())
				}
				return showTopic(s, topic)
			case !errors.Is(err, docs.ErrNoTopic):
				return err
			case isCommand:
				found.InitDefaultHelpFlag()
				return found.Help()
			default:
				return usageErrorf("unknown command or help topic %q\nHint: run `tocsin help` for a list of commands and topics",
					strings.Join(args, " "))
			}
		},
		ValidArgsFunction: completeHelp,
	}
}

// showTopic lays a topic out for the terminal. Any other output gets the Markdown.
func showTopic(s Streams, topic docs.Topic) error {
	text := topic.Text
	if s.Width > 0 {
		text = topic.Terminal(s.Width, os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb")
	}
	_, err := fmt.Fprint(unescaped(s.Out), text) // topics are part of the binary, and so trusted
	return err
}

func listTopics(s Streams) error {
	sections, err := docs.Sections()
	if err != nil {
		return err
	}
	var b strings.Builder
	b.WriteString("\nHelp topics (run `tocsin help TOPIC`):\n")
	for _, section := range sections {
		fmt.Fprintf(&b, "\n%s:\n", section.Title)
		for _, t := range section.Topics {
			fmt.Fprintf(&b, "  %-15s %s\n", t.Name, t.Title)
		}
	}
	_, err = fmt.Fprint(s.Out, b.String())
	return err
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
