package app

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// closers is a stack of cleanup functions. It is safe for concurrent use, and runs each function
// once.
type closers struct {
	mu    sync.Mutex
	stack []closer // guarded by mu
}

type closer struct {
	name string
	// timeout is the timeout of the context that is passed to the close function. A function that
	// is still running closeGraceTimeout later is abandoned.
	timeout time.Duration
	close   func(context.Context) error
}

// closeGraceTimeout is how long a closer may take to return after its context is done.
const closeGraceTimeout = time.Second

// push adds a closer to the stack.
func (c *closers) push(name string, timeout time.Duration, cleanup func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stack = append(c.stack, closer{name, timeout, cleanup})
}

// closeAll runs all closers, last pushed first. It continues even if a closer fails or times out.
func (c *closers) closeAll(ctx context.Context) error {
	var errs []error
	for {
		top, ok := c.pop()
		if !ok {
			return errors.Join(errs...)
		}
		if err := top.run(ctx); err != nil {
			errs = append(errs, fmt.Errorf("close %s: %w", top.name, err))
		}
	}
}

func (c *closers) pop() (closer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.stack)
	if n == 0 {
		return closer{}, false
	}
	top := c.stack[n-1]
	c.stack = c.stack[:n-1]
	return top, true
}

func (c *closer) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- c.close(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	grace := time.NewTimer(closeGraceTimeout)
	defer grace.Stop()
	select {
	case err := <-done:
		return err
	case <-grace.C:
		return fmt.Errorf("abandoned after %s", c.timeout+closeGraceTimeout)
	}
}
