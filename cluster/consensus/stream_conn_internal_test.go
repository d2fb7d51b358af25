package consensus

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestTimesOutOnceNoBytesArrive(t *testing.T) {
	for _, tt := range []struct {
		name         string
		size, chunks int // the peer reads this many chunks, one every 5 s, and never responds
		want         time.Duration
	}{
		{"heartbeat", 100, 1, raftIOTimeout},
		{"peer stops reading", 10 * writeChunk, 5, 25*time.Second + raftIOTimeout + 5*chunkTimeout},
		{"larger than the kernel's buffer", 100 * writeChunk, 100, 500*time.Second + raftIOTimeout + 64*chunkTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			local, peer := net.Pipe()
			go func() {
				for range tt.chunks {
					time.Sleep(5 * time.Second)
					io.CopyN(io.Discard, peer, int64(min(tt.size, writeChunk)))
				}
			}()
			c, began := &streamConn{Conn: local}, time.Now()
			c.SetDeadline(began.Add(raftIOTimeout))
			_, err := c.Write(make([]byte, tt.size))
			if err == nil {
				_, err = c.Read(make([]byte, 1))
			}
			if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took != tt.want {
				t.Errorf("%s: %v after %v, want a timeout after %v", tt.name, err, took, tt.want)
			}
		})
	}
}
