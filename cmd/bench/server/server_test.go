package server_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/bench/server"
)

// script returns a program that runs text in a shell.
func script(t *testing.T, text string) server.Program {
	t.Helper()
	path := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text), 0o700); err != nil {
		t.Fatalf("write a program: %v", err)
	}
	return server.Program{Name: "fake", Path: path}
}

const listeningScript = `echo 'level=info msg="Listening on" address=127.0.0.1:4711' >&2; exec sleep 60`

func TestStartAndStop(t *testing.T) {
	s, err := server.Start(context.Background(), script(t, listeningScript), server.Files{server.ConfigFile: "route: {}"})
	if err != nil {
		t.Fatalf("start: %v", err)
	}
	defer s.Stop()
	if s.URL != "http://127.0.0.1:4711" {
		t.Errorf("URL = %s, want the address from the log", s.URL)
	}
	if config, err := os.ReadFile(filepath.Join(s.Dir, "config.yml")); err != nil || string(config) != "route: {}" {
		t.Errorf("config.yml = %q, %v; want the configuration passed to Start", config, err)
	}
	if u, err := s.Resident(); err != nil || u == 0 {
		t.Errorf("Resident() = %d, %v; want more than 0", u, err)
	}
	s.Stop()
	if s.Err() == nil {
		t.Errorf("Err() = nil after Stop, want an error")
	}
	if _, err := s.CPU(); err == nil {
		t.Errorf("CPU() succeeded after Stop, want an error")
	}
	if _, err := os.Stat(s.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory still exists: %v", err)
	}
}

func TestStartErrors(t *testing.T) {
	_, err := server.Start(context.Background(), script(t, "echo 'bad flag' >&2; exit 1"), nil)
	if !errors.Is(err, server.ErrNotListening) || !strings.Contains(err.Error(), "bad flag") {
		t.Errorf("Start of a program that exits = %v, want ErrNotListening with its log", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if _, err := server.Start(ctx, script(t, "exec sleep 60"), nil); !errors.Is(err, server.ErrNotListening) {
		t.Errorf("Start of a program that never listens = %v, want ErrNotListening", err)
	}
	if _, err := server.Start(context.Background(), server.Program{Name: "none", Path: "/does/not/exist"}, nil); err == nil {
		t.Errorf("Start of a missing program succeeded, want an error")
	}
}
