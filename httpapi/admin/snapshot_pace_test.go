package admin_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"tocsin/httpapi/admin"
)

// A client that does not read is disconnected. A client that reads fast enough gets the whole
// backup.
func TestStalledDownloadIsAborted(t *testing.T) {
	type outcome struct {
		n   int
		err error
	}
	const size = 64 << 20 // more than the socket buffers hold
	done := make(chan outcome, 1)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		chunkTimeout := 300 * time.Millisecond
		if r.URL.Path == "/reads" {
			chunkTimeout = 20 * time.Second // allow for pauses on a busy machine
		}
		n, err := admin.NewPacedWriter(w, chunkTimeout, time.Minute, 1).Write(make([]byte, size))
		done <- outcome{n, err}
	}))
	defer srv.Close()

	c, err := net.Dial("tcp", srv.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	select {
	case got := <-done:
		if got.err == nil {
			t.Errorf("client that does not read: Write = %d, nil; want an error", got.n)
		}
	case <-time.After(time.Minute):
		t.Fatal("Write still blocks on a client that does not read")
	}

	resp, err := http.Get(srv.URL + "/reads")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var read int64
	for b := make([]byte, 1<<20); ; {
		n, err := resp.Body.Read(b)
		read += int64(n)
		if err != nil {
			break
		}
	}
	if got := <-done; got.err != nil || read != size {
		t.Errorf("client that reads: got %d bytes and error %v, want %d bytes", read, got.err, size)
	}
}

// A client cannot evade the limit by reading slowly but steadily.
func TestBackupPace(t *testing.T) {
	w := admin.NewPacedWriter(httptest.NewRecorder(), 20*time.Second, time.Minute, 1000)
	began := w.Began()
	for _, c := range []struct {
		after   time.Duration
		written int64
		want    time.Duration
	}{
		{0, 0, 20 * time.Second},
		{50 * time.Second, 0, time.Minute},
		{50 * time.Second, 100_000, 70 * time.Second},
		{200 * time.Second, 100_000, 160 * time.Second}, // the deadline has already passed
		{time.Hour - time.Second, 1 << 40, time.Hour},
	} {
		if got := w.DeadlineAfter(began.Add(c.after), c.written).Sub(began); got != c.want {
			t.Errorf("deadline after %v and %d bytes = %v, want %v", c.after, c.written, got, c.want)
		}
	}
}
