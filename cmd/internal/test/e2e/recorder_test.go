//go:build system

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
	target  string
	wg      sync.WaitGroup

	mu         sync.Mutex
	recordings []*recording
}

// recording holds the bytes that one client sent. It is safe for concurrent use.
type recording struct {
	mu   sync.Mutex
	data []byte
}

func (t *recording) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, b...)
	return len(b), nil
}

// startRecorder proxies connections from address to target until the test ends.
func startRecorder(t *testing.T, address, target string) *recorder {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	r := &recorder{address: address, target: target}
	t.Cleanup(func() { _ = l.Close(); r.wg.Wait() })
	r.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			r.wg.Go(func() { r.forward(c) })
		}
	})
	return r
}

func (r *recorder) forward(from net.Conn) {
	defer from.Close()
	to, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	defer to.Close()
	sent := &recording{}
	r.mu.Lock()
	r.recordings = append(r.recordings, sent)
	r.mu.Unlock()
	var wg sync.WaitGroup
	wg.Go(func() { _, _ = io.Copy(from, to); _ = from.Close() })
	_, _ = io.Copy(io.MultiWriter(to, sent), from)
	_ = to.Close()
	wg.Wait()
}

// replay sends each recorded connection again, and returns the responses.
func (r *recorder) replay() (responses [][]byte) {
	r.mu.Lock()
	recordings := slices.Clone(r.recordings)
	r.mu.Unlock()
	for _, rec := range recordings {
		rec.mu.Lock()
		sent := slices.Clone(rec.data)
		rec.mu.Unlock()
		c, err := net.Dial("tcp", r.target)
		if err != nil {
			continue
		}
		_ = c.SetDeadline(time.Now().Add(time.Second))
		_, _ = c.Write(sent)
		response, _ := io.ReadAll(c)
		responses = append(responses, response)
		_ = c.Close()
	}
	return responses
}
