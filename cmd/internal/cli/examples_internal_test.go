package cli

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/cmd/tocsin/docs"
)

// TestDocumentedCommandsParse checks every command and flag in the README, the upgrade steps and the help topics
// against the command tree.
func TestDocumentedCommandsParse(t *testing.T) {
	readme, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	upgrading, err := os.ReadFile("../../../.github/UPGRADING.md")
	if err != nil {
		t.Fatal(err)
	}
	topics, err := docs.Topics()
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range append(topics, docs.Topic{Name: "README", Text: string(readme)}, docs.Topic{Name: "UPGRADING", Text: string(upgrading)}) {
		checker := newExampleChecker()
		if topic.Name == "UPGRADING" {
			checker.flags = append(checker.flags, removedFlags...)
		}
		for _, err := range checker.check(topic.Text) {
			t.Errorf("%s: %v", topic.Name, err)
		}
	}
}

// In each text, ? stands for a flag. The text must pass with a flag of its command, and fail with a misspelled one.
func TestExampleCheckerFindsCommands(t *testing.T) {
	checker := newExampleChecker()
	for text, flag := range map[string]string{
		"    tocsin status ?":                                     "--output=json",
		"    $ tocsin status ?\n    tocsin is up":                 "--output=json",
		"    $ tocsin status\n    up\n    $ tocsin doctor ?":      "--all",
		"    sudo -u tocsin tocsin config check a.yml ?":          "--allow-missing-files",
		"    TOCSIN_ADDRESS=a ./tocsin doctor ? # tocsin checks":  "--all",
		"    cat a.json | tocsin silence import ?":                "--dry-run",
		"    tocsin status > a && tocsin doctor ? 2>&1; true":     "--all",
		"    tocsin server \\\n      ?":                           "--log.silences",
		"    kubectl exec -i tocsin-0 -- tocsin doctor ? < a":     "--all",
		"    docker compose exec tocsin1 tocsin doctor ?":         "--all",
		"    docker run --name tocsin example.com/tocsin:0.1.0 ?": "--log.silences",
		"    tocsin silence expire $(tocsin silence query ?)":     "--quiet",
		"    tocsin ack A -c \"a | b; c\" ?":                      "--duration=1h",
		"    steps:\n      - run: tocsin config plan alerting ?":  "--show-messages",
		"    args: [?]": "--log.silences",
		"1. Check:\n\n       if true; then\n         tocsin doctor ?": "--all",
		"Run `tocsin doctor ?`.": "--all",
		"Run `config plan ?`.":   "--show-messages",
		"Add `?`.":               "--resolved",
	} {
		if errs := checker.check(strings.Replace(text, "?", flag, 1)); len(errs) > 0 {
			t.Errorf("%q with %s: %v, want no error", text, flag, errs)
		}
		if misspelled := "--x" + flag[2:]; len(checker.check(strings.Replace(text, "?", misspelled, 1))) == 0 {
			t.Errorf("%q with %s is accepted", text, misspelled)
		}
	}
}

func TestExampleCheckerIsStricterInBlocks(t *testing.T) {
	checker := newExampleChecker()
	for line, wantInSentence := range map[string]bool{
		"tocsin silence list-all":                    false,
		"sudo tocsin status --colour":                false,
		"tocsin status now":                          false,
		"tocsin help 404":                            false,
		"tocsin install --cluster.join-token-file a": false, // a flag of another command
		"tocsin snapshot save":                       true,
		"tocsin install --peers":                     true,
	} {
		if len(checker.check("    "+line)) == 0 {
			t.Errorf("%s is accepted in a code block", line)
		}
		if errs := checker.check("`" + line + "`"); (len(errs) == 0) != wantInSentence {
			t.Errorf("%s in a sentence: %v, want accepted: %t", line, errs, wantInSentence)
		}
	}
}

var (
	// foreignFlags are the flags of Prometheus and Helm that the manual names without their command.
	foreignFlags = []string{"rules.alert.resend-delay", "set", "set-file", "reuse-values", "reset-then-reuse-values"}
	// removedFlags are the flags that no command has anymore. Only the upgrade steps may name them.
	removedFlags = []string{"save-silences"}
	// namers are the programs that take "tocsin" as the name of a service, user, group or release. After any other
	// program, the word counts as the binary, so a new way to run it is checked without a change here.
	namers = []string{"systemctl", "journalctl", "helm", "install", "groupadd", "useradd", "chown", "chgrp"}

	// shellToken matches a comment, a redirection with its target, an operator or a word.
	shellToken   = regexp.MustCompile(`#.*|\d?[<>]+&? *(?:"[^"]*"|\S+)|[|&;]+|(?:"[^"]*"|'[^']*'|\$\([^)]*\)|[^\s|&;])+`)
	substitution = regexp.MustCompile(`\$\(([^)]*)\)`)
	binaryWord   = regexp.MustCompile(`^(\./|\S*bin/)?tocsin$`)
	imageWord    = regexp.MustCompile(`^(\w\S*/)?tocsin(:[\w.-]+)?$`)
	placeholder  = regexp.MustCompile(`^(help )?[A-Z]+\b`)
	// looseFlag matches a flag that starts a line, and a flag with a dot, as the server's flags have, anywhere.
	looseFlag = regexp.MustCompile(`^--([a-z][\w.*-]*)|[\s"'\[]--([a-z][\w-]*\.[\w.*-]+)`)
)

// exampleChecker checks the code in a Markdown text against the command tree.
type exampleChecker struct {
	commands []string // below the root
	flags    []string // of all commands
}

func newExampleChecker() *exampleChecker {
	c := &exampleChecker{flags: slices.Clone(foreignFlags)}
	root := newRootCmd(Streams{})
	for _, cmd := range root.Commands() {
		c.commands = append(c.commands, cmd.Name())
	}
	c.addFlags(root)
	return c
}

func (c *exampleChecker) addFlags(cmd *cobra.Command) {
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { c.flags = append(c.flags, f.Name) })
	for _, child := range cmd.Commands() {
		c.addFlags(child)
	}
}

// check returns an error for each command that doesn't parse, and for each flag that no command has.
func (c *exampleChecker) check(markdown string) (errs []error) {
	checkLine := func(line string, inSentence bool) {
		err := c.checkLooseFlags(line)
		for _, args := range invocations(line) {
			err = errors.Join(err, parseExample(args, inSentence))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", line, err))
		}
	}
	blocks, spans := testkit.Code(markdown)
	for _, block := range blocks {
		for _, line := range inputLines(block) {
			checkLine(line, false)
		}
	}
	for _, span := range spans {
		// A sentence may leave out "tocsin". Without a flag, such a span could also be output or a key.
		if first, _, _ := strings.Cut(span, " "); slices.Contains(c.commands, first) && strings.Contains(span, " --") {
			span = "tocsin " + span
		}
		checkLine(span, true)
	}
	return errs
}

// checkLooseFlags checks the flags that appear without their command, as in a sentence or in a container's
// arguments. A flag that ends in * stands for several.
func (c *exampleChecker) checkLooseFlags(line string) error {
	for _, m := range looseFlag.FindAllStringSubmatch(line, -1) {
		name := m[1] + m[2]
		prefix, isPattern := strings.CutSuffix(name, "*")
		if !slices.ContainsFunc(c.flags, func(f string) bool { return f == name || isPattern && strings.HasPrefix(f, prefix) }) {
			return fmt.Errorf("no command has the flag --%s; if it is another program's, add it to foreignFlags", name)
		}
	}
	return nil
}

// inputLines returns the lines of a code block, with continued lines joined. It leaves out the output that follows
// a command with the prompt "$ ".
func inputLines(block string) (lines []string) {
	inOutput := false
	for line := range strings.Lines(strings.ReplaceAll(block, "\\\n", " ")) {
		line, hasPrompt := strings.CutPrefix(strings.TrimSpace(line), "$ ")
		if hasPrompt || !inOutput {
			lines = append(lines, line)
		}
		inOutput = inOutput || hasPrompt
	}
	return lines
}

// invocations returns the arguments of each run of tocsin in a line of shell.
func invocations(line string) (all [][]string) {
	for _, m := range substitution.FindAllStringSubmatch(line, -1) {
		all = append(all, invocations(m[1])...)
	}
	for _, words := range simpleCommands(line) {
		if args := tocsinArguments(words); len(args) > 0 {
			all = append(all, args)
		}
	}
	return all
}

// simpleCommands splits a line of shell at its operators. It drops comments and redirections, and the quotes around words.
func simpleCommands(line string) (commands [][]string) {
	var words []string
	for _, token := range shellToken.FindAllString(line, -1) {
		switch {
		case strings.ContainsAny(token[:1], "|&;"):
			commands, words = append(commands, words), nil
		case token[0] == '#', strings.IndexAny(strings.TrimLeft(token, "12"), "<>") == 0:
		default:
			words = append(words, strings.Trim(token, `"'`))
		}
	}
	return append(commands, words)
}

// tocsinArguments returns the words after the binary, or after its container image. It returns nil if the
// command doesn't run tocsin.
func tocsinArguments(words []string) []string {
	for i, word := range words {
		isValue := i > 0 && slices.Contains([]string{"-u", "-g", "--user", "--name"}, words[i-1])
		isImage := i > 1 && words[1] == "run" && imageWord.MatchString(word)
		switch {
		case slices.Contains(namers, word):
			return nil
		case !isValue && (isImage || binaryWord.MatchString(word)):
			return words[i+1:]
		}
	}
	return nil
}

// parseExample parses the arguments of tocsin without running the command. A sentence may name a command or a
// flag without its arguments.
func parseExample(args []string, inSentence bool) error {
	if placeholder.MatchString(strings.Join(args, " ")) {
		return nil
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
	err = cmd.ParseFlags(args)
	if err == nil {
		err = errors.Join(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateFlagGroups())
	}
	_, lacksValue := errors.AsType[*pflag.ValueRequiredError](err)
	lacksArguments := err != nil && strings.HasPrefix(err.Error(), cmd.CommandPath()+" requires ")
	if inSentence && (lacksValue || lacksArguments) {
		return nil
	}
	return err
}
