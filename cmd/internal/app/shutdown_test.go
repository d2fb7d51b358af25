package app

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestClosersRunLastInFirstOut(t *testing.T) {
	var c closers
	var order []string
	for _, name := range []string{"first", "second", "third"} {
		c.push(name, time.Second, func(context.Context) error {
			order = append(order, name)
			if name == "second" {
				return errors.New("stuck drawer")
			}
			return nil
		})
	}
	err := c.closeAll(t.Context())
	if want := []string{"third", "second", "first"}; !slices.Equal(order, want) {
		t.Errorf("closed in order %v, want %v", order, want)
	}
	if err == nil || err.Error() != "close second: stuck drawer" {
		t.Errorf("closeAll() = %v, want the error of the second closer", err)
	}
	if err := c.closeAll(t.Context()); err != nil || len(order) != 3 {
		t.Errorf("after a second closeAll: order %v, error %v; want no further calls and nil", order, err)
	}
}

func TestHungCloserIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c closers
		unblock := make(chan struct{})
		closed := false
		c.push("below", time.Second, func(context.Context) error { closed = true; return nil })
		c.push("hung", 2*time.Second, func(context.Context) error { <-unblock; return nil })
		start := time.Now()
		err := c.closeAll(t.Context())
		if took := time.Since(start); took != 3*time.Second {
			t.Errorf("closeAll took %s, want the timeout plus the grace period, 3s", took)
		}
		if err == nil || !closed {
			t.Errorf("closeAll() = %v, next closer ran = %v; want an error and true", err, closed)
		}
		close(unblock)
	})
}
