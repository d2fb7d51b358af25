package cli

import (
	"errors"
	"fmt"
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
