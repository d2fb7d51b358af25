package e2e_test

import (
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// recorder proxies connections to a node and records the bytes that each client sends.
type recorder struct {
	address string
	to      string
	open    sync.WaitGroup

	mu    sync.Mutex
	heard []*tape
}

// tape holds the bytes that one client sent. It is safe for concurrent use.
type tape struct {
	mu   sync.Mutex
	said []byte
}

func (t *tape) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.said = append(t.said, b...)
	return len(b), nil
}

// record proxies from address to the target until the test ends.
func record(t *testing.T, address, to string) *recorder {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	r := &recorder{address: address, to: to}
	t.Cleanup(func() { _ = l.Close(); r.open.Wait() })
	r.open.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			r.open.Go(func() { r.forward(c) })
		}
	})
	return r
}

func (r *recorder) forward(from net.Conn) {
	defer from.Close()
	to, err := net.Dial("tcp", r.to)
	if err != nil {
		return
	}
	defer to.Close()
	said := &tape{}
	r.mu.Lock()
	r.heard = append(r.heard, said)
	r.mu.Unlock()
	var back sync.WaitGroup
	back.Go(func() { _, _ = io.Copy(from, to); _ = from.Close() })
	_, _ = io.Copy(io.MultiWriter(to, said), from)
	_ = to.Close()
	back.Wait()
}

// replay resends each recorded connection, and returns the responses.
func (r *recorder) replay() (answers [][]byte) {
	r.mu.Lock()
	heard := slices.Clone(r.heard)
	r.mu.Unlock()
	for _, tape := range heard {
		tape.mu.Lock()
		said := slices.Clone(tape.said)
		tape.mu.Unlock()
		c, err := net.Dial("tcp", r.to)
		if err != nil {
			continue
		}
		_ = c.SetDeadline(time.Now().Add(time.Second))
		_, _ = c.Write(said)
		answer, _ := io.ReadAll(c)
		answers = append(answers, answer)
		_ = c.Close()
	}
	return answers
}
