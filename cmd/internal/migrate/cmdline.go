package migrate

import (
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

// dropProgram removes everything before the first flag, such as "ExecStart=/usr/bin/alertmanager".
func dropProgram(args []string) []string {
	for i, a := range args {
		if strings.HasPrefix(a, "-") {
			return args[i:]
		}
	}
	return nil
}
