package migrate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// findProcessArgs returns the flags of the local Alertmanager process. It returns false if there is
// no such process, or more than one.
func findProcessArgs(proc string) ([]string, bool) {
	files, err := filepath.Glob(filepath.Join(proc, "[0-9]*", "cmdline"))
	if err != nil {
		return nil, false
	}
	var found [][]string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		args := strings.Split(strings.TrimRight(string(text), "\x00"), "\x00")
		if name := filepath.Base(args[0]); name == "alertmanager" || name == "prometheus-alertmanager" {
			found = append(found, args[1:])
		}
	}
	if len(found) != 1 {
		return nil, false
	}
	return found[0], true
}

var errUnterminatedQuote = errors.New("unterminated quote in flags")

// splitCommandLine splits line into words, honoring quotes and backslashes as a shell does. A
// backslash before a newline continues the line, as in unit files.
func splitCommandLine(line string) ([]string, error) {
	var out []string
	var word strings.Builder
	inWord, quote := false, rune(0)
	escaped := false
	for _, c := range line {
		switch {
		case escaped:
			escaped = false
			if c != '\n' {
				word.WriteRune(c)
				inWord = true
			}
		case c == '\\' && quote != '\'':
			escaped = true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, inWord = c, true
		case quote == 0 && (c == ' ' || c == '\t' || c == '\n' || c == '\r'):
			if inWord {
				out = append(out, word.String())
			}
			word.Reset()
			inWord = false
		default:
			word.WriteRune(c)
			inWord = true
		}
	}
	if inWord {
		out = append(out, word.String())
	}
	if quote != 0 {
		return out, errUnterminatedQuote
	}
	return out, nil
}

// dropProgram removes everything before the first flag, such as "ExecStart=/usr/bin/alertmanager".
func dropProgram(args []string) []string {
	for i, a := range args {
		if strings.HasPrefix(a, "-") {
			return args[i:]
		}
	}
	return nil
}
