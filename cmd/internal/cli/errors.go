package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// errUsage marks an invalid command line.
var errUsage = errors.New("usage")

// usageError wraps an error so that errors.Is matches it with errUsage. The message is unchanged.
type usageError struct{ error }

func (usageError) Is(target error) bool { return target == errUsage }

func (e usageError) Unwrap() error { return e.error }

func usageErrorf(format string, args ...any) error {
	return usageError{fmt.Errorf(format, args...)}
}

// errReported marks a failure that has already been logged or printed.
var errReported = errors.New("reported already")

// errPlanHasChanges sets the exit code of a plan that would change the configuration.
const errPlanHasChanges = exitCodeError(2)

// exitCodeError makes the process exit with a specific code and print nothing more.
type exitCodeError int

func (c exitCodeError) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// reportError prints err and returns its exit code.
func reportError(cmd *cobra.Command, err error, w io.Writer) int {
	if code := exitCodeError(0); errors.As(err, &code) {
		return int(code)
	}
	usage := errors.Is(err, errUsage)
	if !errors.Is(err, errReported) {
		fmt.Fprintf(w, "tocsin: %v\n", err)
	}
	if usage {
		fmt.Fprintf(w, "Run `%s --help` for usage.\n", cmd.CommandPath())
	}
	if usage && cmd.Name() != "server" && cmd.Name() != "plan" {
		return exitUsage
	}
	return exitFailed
}

// withoutHint returns the message of err without its "Hint:" lines, for use within a line of text.
func withoutHint(err error) string {
	message, _, _ := strings.Cut(err.Error(), "\nHint: ")
	return message
}
