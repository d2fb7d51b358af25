package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// Program is a server binary and how to invoke it.
type Program struct {
	// Name is shown in tables.
	Name string
	// Path is the path of the binary. Args holds the arguments that precede the flags, such as a
	// subcommand.
	Path string
	Args []string
	// CLI is the path of the command-line client.
	CLI string
	// Millicores, if not 0, is the CPU limit of each server. Start may then return ErrNoCgroup.
	Millicores int
}

// Tocsin returns the Program for a Tocsin binary.
func Tocsin(path string) Program {
	return Program{Name: "Tocsin", Path: path, Args: []string{"server"}, CLI: path}
}

// Alertmanager returns the Program for an Alertmanager binary, with the amtool beside it.
func Alertmanager(path string) Program {
	return Program{Name: "Alertmanager", Path: path, CLI: filepath.Join(filepath.Dir(path), "amtool")}
}

// Title returns the program's name and version, such as "Alertmanager 0.35.1".
func (p Program) Title(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, p.Path, "--version").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", p.Path, err)
	}
	_, rest, _ := strings.Cut(string(out), ", version ")
	version, _, _ := strings.Cut(rest, " ")
	return p.Name + " " + version, nil
}

// Files holds the contents of a server's configuration and templates, by file name.
type Files map[string]string

// ConfigFile is the name of the configuration in Files.
const ConfigFile = "config.yml"

// Server is one running server.
type Server struct {
	// URL is the API's base URL, without a trailing slash. Dir holds the configuration and data.
	URL, Dir string
	process  *testkit.Process // nil if it could not be started
	cgroup   string           // empty without a CPU limit
}

// startTimeout is how long a server may take to start listening.
const startTimeout = time.Minute

// tailLines is the number of log lines included in errors.
const tailLines = 15

// ErrNotListening means that a server exited or timed out before it listened.
var ErrNotListening = errors.New("server did not start listening")

// Start runs the program with the configuration and flags, and returns when it
// listens. The caller must call Stop.
func Start(ctx context.Context, p Program, files Files, flags ...string) (*Server, error) {
	dir, err := os.MkdirTemp("", "bench-"+p.Name+"-")
	if err != nil {
		return nil, fmt.Errorf("create directory: %w", err)
	}
	s := &Server{Dir: dir}
	if err := s.Write(files); err != nil {
		s.Stop()
		return nil, err
	}
	if err := s.run(ctx, p, flags); err != nil {
		s.Stop()
		return nil, fmt.Errorf("start %s: %w", p.Name, err)
	}
	return s, nil
}

// Write creates or replaces files in the server's directory.
func (s *Server) Write(files Files) error {
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(s.Dir, name), []byte(content), 0o600); err != nil {
			return fmt.Errorf("write the configuration: %w", err)
		}
	}
	return nil
}

func (s *Server) run(ctx context.Context, p Program, flags []string) error {
	baseFlags := []string{
		"--config.file=" + filepath.Join(s.Dir, ConfigFile),
		"--storage.path=" + filepath.Join(s.Dir, "data"),
		"--web.listen-address=127.0.0.1:0",
	}
	argv := slices.Concat([]string{p.Path}, p.Args, baseFlags, flags)
	if p.Millicores > 0 {
		var err error
		if s.cgroup, err = newCgroup(p.Millicores); err != nil {
			return err
		}
		argv = inCgroup(s.cgroup, argv)
	}
	process, err := testkit.Run(testkit.Spec{Name: p.Name, Argv: argv})
	if err != nil {
		return err
	}
	s.process = process
	defer context.AfterFunc(ctx, s.process.Kill)() // killing the process closes its log, which ends the wait
	address, ok := s.process.Address(startTimeout)
	if !ok {
		return fmt.Errorf("%w; its log ends with:\n%s", ErrNotListening, s.process.Log.Tail(tailLines))
	}
	s.URL = "http://" + address
	return nil
}

// AdminAddress returns the address of a Tocsin node's admin socket.
func (s *Server) AdminAddress() string { return "unix://" + filepath.Join(s.Dir, "data", "admin.sock") }

// pid returns the process ID.
func (s *Server) pid() int { return s.process.PID() }

// Stop kills the process and removes its directory and cgroup. It may be called more than once.
func (s *Server) Stop() {
	defer os.RemoveAll(s.Dir)
	if s.cgroup != "" {
		defer os.Remove(s.cgroup)
	}
	if s.process != nil {
		s.process.Kill()
	}
}

// Err returns nil while the process is running, and otherwise describes how it exited.
func (s *Server) Err() error {
	if s.process.Running() {
		return nil
	}
	code, _ := s.process.Wait(time.Second)
	return fmt.Errorf("server exited with code %d; its log ends with:\n%s", code, s.process.Log.Tail(tailLines))
}
