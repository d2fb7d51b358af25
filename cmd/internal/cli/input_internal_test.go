package cli

import (
	"errors"
	"io"
	"strings"
	"testing"

	"tocsin/cluster/recovery"
)

func TestInterruptEndsEachWaitForInput(t *testing.T) {
	silent, keyboard := io.Pipe()
	defer keyboard.Close()
	interrupted := make(chan struct{})
	close(interrupted)
	con := newConsole(Streams{In: silent, Err: io.Discard, interrupted: interrupted})
	_, tokenErr := readJoinToken("-", con.stdin)
	_, silencesErr := readSilences(con.stdin, nil)
	_, backupErr := readPipedBackup(con.stdin)
	for name, err := range map[string]error{
		"confirmation": con.confirm(), "join token": tokenErr, "silences": silencesErr, "backup": backupErr,
		"cluster ID": (&remote{con: con}).confirmClusterID(new(recovery.NodeState), ""),
	} {
		if !errors.Is(err, errInterrupted) || strings.Contains(err.Error(), "Hint") {
			t.Errorf("%s: got %v, want only that it was interrupted", name, err)
		}
	}
}
