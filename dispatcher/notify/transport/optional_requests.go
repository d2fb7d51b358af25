package transport

import (
	"context"
	"time"
)

// OptionalTimeout limits a request that a notification can do without, such as an edit.
// It is a third of the shortest deadline of an attempt.
const OptionalTimeout = 5 * time.Second

type optionalKey struct{}

// optionalContext returns the context for requests that a notification can do without. Its end does
// not abort the attempt.
func optionalContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithValue(ctx, optionalKey{}, true), OptionalTimeout)
}

func isOptional(ctx context.Context) bool { return ctx.Value(optionalKey{}) != nil }
