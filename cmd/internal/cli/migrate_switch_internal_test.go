//go:build unix

package cli

import (
	"os"
	"os/exec"
	"os/signal"
	"testing"
)

func TestRollbackSurvivesAnotherInterrupt(t *testing.T) {
	protectRollback()
	defer func() { // signal.Reset would leave the signal ignored
		handled := make(chan os.Signal, 1)
		signal.Notify(handled, os.Interrupt)
		signal.Stop(handled)
	}()
	if err := exec.CommandContext(t.Context(), "sh", "-c", "kill -INT $$").Run(); err != nil {
		t.Errorf("an interrupt has ended a command of the rollback: %v", err)
	}
}
