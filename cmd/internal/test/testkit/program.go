package testkit

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// These environment variables control the tests. If neither EnvBinary nor envArgv is set, the
// server is built from this module.
const (
	// EnvBinary is the path of a prebuilt tocsin binary.
	EnvBinary = "TOCSIN_BINARY"
	// envArgv is a space-separated command that accepts Alertmanager's flags, such as
	// "prometheus-alertmanager" or "bin/tocsin server".
	envArgv = "TOCSIN_TEST_ARGV"
)

// Program is the server under test.
type Program struct {
	// Argv is the command line before the flags.
	Argv []string
	// Oracle is set if the program is an Alertmanager, which serves as the reference for the tests.
	Oracle bool
	// Minor is Alertmanager's minor version, such as 25 for 0.25. It is 0 for Tocsin.
	Minor int
}

// OlderThan reports whether p is an Alertmanager older than 0.minor. It is false for Tocsin.
func (p Program) OlderThan(minor int) bool { return p.Oracle && p.Minor < minor }

// Tool returns the command line for a tocsin subcommand, such as "version".
func (p Program) Tool(args ...string) []string {
	return append([]string{p.Argv[0]}, args...)
}

// Main implements TestMain. It prepares the server under test, runs the tests and returns the exit
// code.
//
// By default, six tests run in parallel. The tests spend most of their time waiting, but more would
// overload the machine: three nodes use a tenth of a CPU, and a browser uses more.
func Main(m *testing.M) int {
	flag.Parse()
	if f := flag.Lookup("test.parallel"); f != nil && f.Value.String() == f.DefValue {
		_ = f.Value.Set("6")
	}
	cleanup, err := prepareServer()
	if err != nil {
		fmt.Fprintln(os.Stderr, "prepare the server under test:", err)
		return 1
	}
	defer cleanup()
	return m.Run()
}

// prepareServer builds the server into a temporary directory and sets EnvBinary. It does nothing if
// the environment already names a server. The returned function removes the directory.
func prepareServer() (func(), error) {
	if os.Getenv(EnvBinary) != "" || os.Getenv(envArgv) != "" {
		return func() {}, nil
	}
	dir, err := os.MkdirTemp("", "tocsin-test-")
	if err != nil {
		return nil, err
	}
	cleanup := func() { _ = os.RemoveAll(dir) }
	bin := filepath.Join(dir, "tocsin")
	if err := build(bin); err != nil {
		cleanup()
		return nil, err
	}
	return cleanup, os.Setenv(EnvBinary, bin)
}

// build compiles cmd/tocsin without cgo, like a release.
func build(outPath string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	mod, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return fmt.Errorf("find the module: %w", err)
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-o", outPath, "./cmd/tocsin")
	cmd.Dir = filepath.Dir(strings.TrimSpace(string(mod)))
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build cmd/tocsin: %w\n%s", err, out)
	}
	return nil
}

// RunBuildScript runs a script of the directory .ci that builds outPath. The calling suite must be in
// cmd/internal/test.
func RunBuildScript(name, outPath string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, filepath.Join("../../../../.ci", name), outPath).CombinedOutput(); err != nil {
		return fmt.Errorf(".ci/%s: %w\n%s", name, err, out)
	}
	return nil
}

// UnderTest returns the server that the environment names, and fails the test if there is none.
func UnderTest(t testing.TB) Program {
	t.Helper()
	p, err := underTest()
	if err != nil {
		t.Fatalf("find the server under test: %v", err)
	}
	return p
}

func underTest() (Program, error) {
	if strings.TrimSpace(os.Getenv(envArgv)) != "" {
		return identifyArgv()
	}
	if bin := os.Getenv(EnvBinary); bin != "" {
		abs, err := filepath.Abs(bin)
		return Program{Argv: []string{abs, "server"}}, err
	}
	return Program{}, errors.New("neither " + EnvBinary + " nor " + envArgv + " is set; TestMain must call Main")
}

// identifyArgv identifies the command in envArgv once, because that starts a process.
var identifyArgv = sync.OnceValues(func() (Program, error) {
	return identify(strings.Fields(os.Getenv(envArgv)))
})

var versionLine = regexp.MustCompile(`^alertmanager, version 0\.(\d+)`)

// identify runs a command with --version to detect an Alertmanager.
func identify(argv []string) (Program, error) {
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return Program{}, err
	}
	if path, err = filepath.Abs(path); err != nil {
		return Program{}, err
	}
	p := Program{Argv: append([]string{path}, argv[1:]...)}
	if len(argv) > 1 {
		return p, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, "--version").CombinedOutput()
	if err != nil {
		return Program{}, fmt.Errorf("%s --version: %w", path, err)
	}
	if m := versionLine.FindSubmatch(out); m != nil {
		p.Oracle = true
		p.Minor, err = strconv.Atoi(string(m[1]))
	}
	return p, err
}
