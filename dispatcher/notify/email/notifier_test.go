package email

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
)

// The connection's deadline can expire before the context's.
func TestConnectionNoticesItsDeadlineFirst(t *testing.T) {
	timeoutErr := &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	if err := withContextError(t.Context(), timeoutErr); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, timeoutErr) {
		t.Errorf("withContextError(connection timeout) = %v, want it to wrap the timeout and DeadlineExceeded", err)
	}
	if err := withContextError(t.Context(), io.EOF); !errors.Is(err, io.EOF) || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("withContextError(EOF) = %v, want EOF without DeadlineExceeded", err)
	}
}
