package cli

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

// TestDocumentedCommandsParse checks every command in the README and the help topics against the
// command tree.
func TestDocumentedCommandsParse(t *testing.T) {
	readme, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	topics, err := docs.Topics()
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range append(topics, docs.Topic{Name: "README", Text: string(readme)}) {
		blocks, spans := testkit.Code(topic.Text)
		for i, code := range append(blocks, spans...) {
			for _, e := range testkit.Examples(code) {
				if err := parseExample(e.Line, i >= len(blocks)); err != nil {
					t.Errorf("%s: %s: %v", topic.Name, e.Line, err)
				}
			}
		}
	}
}

func TestParseExample(t *testing.T) {
	for line, wantInSentence := range map[string]bool{
		"tocsin silence list-all": false, "sudo tocsin status --colour": false, "tocsin status now": false,
		"tocsin help 404": false, "tocsin snapshot save": true, "tocsin install --peers": true,
	} {
		if parseExample(line, false) == nil {
			t.Errorf("%s is accepted in a code block", line)
		}
		if err := parseExample(line, true); (err == nil) != wantInSentence {
			t.Errorf("%s in a sentence: %v, want accepted: %t", line, err, wantInSentence)
		}
	}
}

var (
	// exampleArguments matches the arguments of tocsin, up to a pipe or a redirection.
	exampleArguments = regexp.MustCompile(`^(?:sudo )?(?:\./)?tocsin (.*?)(?: [|<>&].*)?$`)
	placeholder      = regexp.MustCompile(`^(help )?[A-Z]+\b`)
	shellWord        = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
)

// parseExample parses a command line without running it. A sentence may name a command or a flag
// without its arguments.
func parseExample(line string, inSentence bool) error {
	m := exampleArguments.FindStringSubmatch(line)
	if m == nil || placeholder.MatchString(m[1]) {
		return nil
	}
	args := shellWord.FindAllString(m[1], -1)
	for i := range args {
		args[i] = strings.Trim(args[i], `"'`)
	}
	if args[0] == "help" { // it has no effects, and checks its arguments only when it runs
		var out strings.Builder
		if Main(args, Streams{Out: &out, Err: &out}) != exitOK {
			return errors.New(out.String())
		}
		return nil
	}
	root := newRootCmd(Streams{})
	root.InitDefaultCompletionCmd()
	cmd, args, err := root.Find(withImpliedServer(args))
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	if err = cmd.ParseFlags(args); err == nil {
		err = cmd.ValidateArgs(cmd.Flags().Args())
	}
	_, lacksValue := errors.AsType[*pflag.ValueRequiredError](err)
	if inSentence && (lacksValue || err != nil && strings.HasPrefix(err.Error(), cmd.CommandPath()+" requires ")) {
		return nil
	}
	return err
}
