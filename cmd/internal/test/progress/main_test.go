package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A package is reported when it ends, although an earlier one is still running.
func TestSlowPackageHidesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events, w := io.Pipe()
		go func() {
			defer w.Close()
			time.Sleep(40 * time.Second)
			fmt.Fprintln(w, `{"Action":"start","Package":"slow"}`)
			fmt.Fprintln(w, `{"Action":"output","Package":"quick","Output":"ok quick\n"}`)
			fmt.Fprintln(w, `{"Action":"pass","Package":"quick"}`)
			time.Sleep(40 * time.Second)
			fmt.Fprintln(w, `{"Action":"output","Package":"slow","Output":"ok slow\n"}`)
			fmt.Fprintln(w, `{"Action":"pass","Package":"slow"}`)
		}()
		var out strings.Builder
		follow(events, newReport(&out))
		const want = "... 30s: compiling\nok quick\n... 1m0s: running slow\nok slow\n\nPackages: 2 passed and 0 failed in 1m20s\n"
		if out.String() != want {
			t.Errorf("printed %q, want %q", out.String(), want)
		}
	})
}

func TestDetails(t *testing.T) {
	const events = `{"Action":"output","Package":"x/e2e","Test":"TestJoin/late","Output":"a log line\n"}
{"Action":"pass","Package":"x/e2e","Test":"TestJoin/late","Elapsed":2}
{"Action":"fail","Package":"x/e2e","Test":"TestJoin/slow","Elapsed":10}
{"Action":"pass","Package":"x/e2e","Test":"TestJoin","Elapsed":12.34}
{"Action":"output","Package":"x/e2e","Output":"ok x/e2e\n"}
{"Action":"pass","Package":"x/e2e","Elapsed":13}
`
	for _, c := range []struct {
		showsTimes, isVerbose bool
		want                  string
	}{
		{want: "ok x/e2e\n"},
		{showsTimes: true, want: "fail   10.0s  e2e TestJoin/slow\npass   12.3s  e2e TestJoin\nok x/e2e\n"},
		{isVerbose: true, want: "a log line\nok x/e2e\n"},
	} {
		var out strings.Builder
		r := newReport(&out)
		r.showsTimes, r.isVerbose = c.showsTimes, c.isVerbose
		follow(strings.NewReader(events), r)
		if want := c.want + "\nPackages: 1 passed"; !strings.HasPrefix(out.String(), want) {
			t.Errorf("with -times %v and -v %v, printed %q, want %q", c.showsTimes, c.isVerbose, out.String(), want)
		}
	}
}

func TestResultsOfGoTest(t *testing.T) {
	for name, c := range map[string]struct {
		body  string
		fails bool
		want  []string
	}{
		"pass":        {``, false, []string{"ok  \texample", "1 passed and 0 failed"}},
		"failure":     {`t.Error("wrong value")`, true, []string{"wrong value", "0 passed and 1 failed", "FAIL example\n\tTestSecond\n"}},
		"crash":       {`go panic("broken"); select {}`, true, []string{"panic: broken", "FAIL example\n"}},
		"build error": {`missing()`, true, []string{"undefined: missing", "FAIL example\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("go", "test", "-json", "-vet=off", ".")
			cmd.Dir = t.TempDir()
			source := "package example\nimport \"testing\"\nfunc TestFirst(t *testing.T) { t.Log(\"noise\") }\nfunc TestSecond(t *testing.T) { " + c.body + " }\n"
			for file, text := range map[string]string{"go.mod": "module example\n", "example_test.go": source} {
				if err := os.WriteFile(filepath.Join(cmd.Dir, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var out strings.Builder
			if err := run(cmd, newReport(&out)); (err != nil) != c.fails {
				t.Errorf("run() = %v, want failure %v", err, c.fails)
			}
			for _, want := range c.want {
				if got := out.String(); !strings.Contains(got, want) || strings.Contains(got, "noise") {
					t.Errorf("printed %q, want %q and no log of a passing test", got, want)
				}
			}
		})
	}
}
