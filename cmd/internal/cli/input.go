package cli

import (
	"errors"
	"io"
)

var errInterrupted = errors.New("interrupted")

// maxReadBytes is the size of a pipe's buffer. A larger read would allocate in vain.
const maxReadBytes = 64 << 10

// input is the standard input of a command. Main catches Ctrl-C, so a plain read would keep waiting after it.
type input struct {
	source      io.Reader
	interrupted <-chan struct{}
}

// Read returns errInterrupted at Ctrl-C. The read of the source cannot be canceled, and ends with the process.
func (in input) Read(p []byte) (int, error) {
	var n int
	var err error
	buffer, done := make([]byte, min(len(p), maxReadBytes)), make(chan struct{})
	go func() {
		defer close(done)
		n, err = in.source.Read(buffer)
	}()
	select {
	case <-done:
		return copy(p, buffer[:n]), err
	case <-in.interrupted:
		return 0, errInterrupted
	}
}
