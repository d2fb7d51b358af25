package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

// Program is a server program and how it is called.
type Program struct {
	// Name is for tables.
	Name string
	// Path is the binary, Args what stands before its flags.
	Path string
	Args []string
}

// Tocsin is the program at path.
func Tocsin(path string) Program {
	return Program{Name: "tocsin", Path: path, Args: []string{"server"}}
}

// Alertmanager is the program at path.
func Alertmanager(path string) Program { return Program{Name: "alertmanager", Path: path} }

// Server is one running server.
type Server struct {
	// URL is its API without a slash at the end, Dir its folder.
	URL, Dir string
	process  *testkit.Process // nil if it could not be started
}

// The times that a server gets: to listen, and to stop when asked before it is
// killed.
const (
	startTime = 20 * time.Second
	stopTime  = 15 * time.Second
)

// tailLines is how much of a log is shown.
const tailLines = 15

// ErrNotListening says that a server ended, or took too long, before it
// listened.
var ErrNotListening = errors.New("server does not listen")

// Start runs the program with the configuration and flags, and returns when it
// listens. The caller must call Stop.
func Start(ctx context.Context, p Program, config string, flags ...string) (*Server, error) {
	dir, err := os.MkdirTemp("", "bench-"+p.Name+"-")
	if err != nil {
		return nil, fmt.Errorf("make a folder: %w", err)
	}
	s := &Server{Dir: dir}
	if err := s.run(ctx, p, config, flags); err != nil {
		s.Stop()
		return nil, fmt.Errorf("start %s: %w", p.Name, err)
	}
	return s, nil
}

func (s *Server) run(ctx context.Context, p Program, config string, flags []string) (err error) {
	file := filepath.Join(s.Dir, "config.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return fmt.Errorf("write the configuration: %w", err)
	}
	own := []string{"--config.file=" + file, "--storage.path=" + filepath.Join(s.Dir, "data"), "--web.listen-address=127.0.0.1:0"}
	s.process, err = testkit.Run(testkit.Spec{Name: p.Name, Argv: slices.Concat([]string{p.Path}, p.Args, own, flags)})
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, s.process.Kill)() // the end of its log ends the wait
	address, ok := s.process.Address(startTime)
	if !ok {
		return fmt.Errorf("%w; its log ends with:\n%s", ErrNotListening, s.process.Log.Tail(tailLines))
	}
	s.URL = "http://" + address
	return nil
}

// PID is the process.
func (s *Server) PID() int { return s.process.PID() }

// Stop asks the process to end, kills it if it does not, and removes its
// folder. It may be called more than once.
func (s *Server) Stop() {
	defer os.RemoveAll(s.Dir)
	if s.process == nil {
		return
	}
	_ = s.process.Send(syscall.SIGTERM)
	if _, ended := s.process.Wait(stopTime); !ended {
		s.process.Kill()
	}
}

// Ended says how the process ended, or that it runs.
func (s *Server) Ended() error {
	if s.process.Running() {
		return nil
	}
	code, _ := s.process.Wait(stopTime)
	return fmt.Errorf("server ended with exit code %d; its log ends with:\n%s", code, s.process.Log.Tail(tailLines))
}
