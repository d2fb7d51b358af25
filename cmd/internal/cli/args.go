package cli

import (
	"os"
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
)

// flagError converts a flag parsing error to a usage error. A misspelled subcommand makes that
// subcommand's flags unknown too, so in that case flagError reports the misspelling instead.
func flagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() {
		if unknown := cmd.Args(cmd, cmd.Flags().Args()); unknown != nil {
			return unknown
		}
	}
	return usageError{err}
}

// undoCommands maps guessed names to real commands. By spelling, the closest command to such a name
// does the opposite.
var undoCommands = map[string]string{"unack": "`tocsin ack end`", "unsilence": "`tocsin silence expire`"}

// rejectUnknownCommand validates the arguments of a parent command. Cobra has already consumed the
// names of known subcommands, so any remaining argument is an unknown one.
func rejectUnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	cmd.SuggestionsMinimumDistance = 2
	suggestions := cmd.SuggestionsFor(args[0])
	if undo, ok := undoCommands[args[0]]; ok && !cmd.HasParent() {
		suggestions = []string{undo}
	}
	if len(suggestions) > 0 {
		return usageErrorf("unknown command %q for %q\nHint: did you mean %s?", args[0], cmd.CommandPath(), strings.Join(suggestions, " or "))
	}
	return usageErrorf("unknown command %q for %q", args[0], cmd.CommandPath())
}

// argsBetween returns a validator that accepts between minArgs and maxArgs arguments, inclusive. A
// negative maxArgs means no limit. The description, such as "a file name", appears in error
// messages.
func argsBetween(minArgs, maxArgs int, description string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < minArgs:
			return usageErrorf("%s requires %s", cmd.CommandPath(), description)
		case maxArgs >= 0 && len(args) > maxArgs:
			return usageErrorf("unexpected argument %q: %s takes %s", args[maxArgs], cmd.CommandPath(), description)
		}
		return nil
	}
}

func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageErrorf("unexpected argument %q: %s takes no arguments", args[0], cmd.CommandPath())
	}
	return nil
}

// checkLimit validates the --limit flag of a listing.
func checkLimit(limit int) error {
	if limit < 1 || limit > apitypes.MaxLimit {
		return usageErrorf("--limit must be from 1 to %d, not %d", apitypes.MaxLimit, limit)
	}
	return nil
}

// username returns the name of the current user or, under sudo, of the invoking user.
func username() string {
	if name := os.Getenv("SUDO_USER"); name != "" {
		return name
	}
	u, err := user.Current()
	if err != nil {
		return ""
	}
	return u.Username
}
