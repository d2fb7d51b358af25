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
	tapes []*tape
}

// tape holds the bytes that one client sent. It is safe for concurrent use.
type tape struct {
	mu   sync.Mutex
	data []byte
}

func (t *tape) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, b...)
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
	logged := &tape{}
	r.mu.Lock()
	r.tapes = append(r.tapes, logged)
	r.mu.Unlock()
	var back sync.WaitGroup
	back.Go(func() { _, _ = io.Copy(from, to); _ = from.Close() })
	_, _ = io.Copy(io.MultiWriter(to, logged), from)
	_ = to.Close()
	back.Wait()
}

// replay resends each recorded connection, and returns the responses.
func (r *recorder) replay() (responses [][]byte) {
	r.mu.Lock()
	tapes := slices.Clone(r.tapes)
	r.mu.Unlock()
	for _, tape := range tapes {
		tape.mu.Lock()
		logged := slices.Clone(tape.data)
		tape.mu.Unlock()
		c, err := net.Dial("tcp", r.to)
		if err != nil {
			continue
		}
		_ = c.SetDeadline(time.Now().Add(time.Second))
		_, _ = c.Write(logged)
		response, _ := io.ReadAll(c)
		responses = append(responses, response)
		_ = c.Close()
	}
	return responses
}
