package transport

import (
	"errors"
	"fmt"
	"testing"
)

func TestCauseIsMentionedOnce(t *testing.T) {
	cause := errors.New("too late")
	for _, err := range []error{errors.New("post"), fmt.Errorf("post: %w", cause), fmt.Errorf("post: %w: %w", cause, cause)} {
		if got := WithCause(err, cause); got.Error() != "post: too late" || !errors.Is(got, cause) || !errors.Is(got, err) {
			t.Errorf("WithCause(%q) = %q, want an error that wraps both and mentions the cause once", err, got)
		}
	}
}
