package install

import (
	"fmt"
	"regexp"
	"strings"
)

// clusterVariable is the variable in EnvFile that `tocsin install` manages.
const clusterVariable = "TOCSIN_CLUSTER"

var clusterLine = regexp.MustCompile(`(?m)^` + clusterVariable + `=.*$`)

// setClusterFlags sets clusterVariable in env, the content of EnvFile, and returns the new content.
// Other lines are unchanged.
func setClusterFlags(env string, flags []string) string {
	line := fmt.Sprintf("%s=%q", clusterVariable, strings.Join(flags, " "))
	if !clusterLine.MatchString(env) {
		if env != "" && !strings.HasSuffix(env, "\n") {
			env += "\n"
		}
		return env + line + "\n"
	}
	replaced := false
	return clusterLine.ReplaceAllStringFunc(env, func(string) string {
		if replaced {
			return "# removed: " + clusterVariable + " was set twice"
		}
		replaced = true
		return line
	})
}

// clusterFlags returns the flags that clusterVariable holds in env, the content of EnvFile.
func clusterFlags(env string) []string {
	line := clusterLine.FindString(env)
	_, value, _ := strings.Cut(line, "=")
	return strings.Fields(strings.Trim(strings.TrimSpace(value), `"'`))
}

// peersOf returns the values of the --cluster.peer flags.
func peersOf(flags []string) []string {
	var peers []string
	for _, f := range flags {
		if p, ok := strings.CutPrefix(f, "--cluster.peer="); ok {
			peers = append(peers, p)
		}
	}
	return peers
}
