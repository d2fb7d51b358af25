package admin

import (
	"net/http"
	"time"
)

// pace is the minimum speed at which a client must download a backup. During a download the state
// is pinned, so concurrent changes take extra disk space. A client that stops reading must not be
// able to pin it for long.
//
// Writing the backup to a file first would avoid this. But then a node with a full disk could not
// be backed up, and the secrets would be on disk twice.
type pace struct {
	// chunkTimeout limits the time for writing one chunk.
	chunkTimeout time.Duration
	// minRate is the average speed, in bytes per second, that is required once grace has passed.
	grace   time.Duration
	minRate int64
	// totalTimeout limits the duration of the whole download.
	totalTimeout time.Duration
}

// backupPace returns a pace that a link of 0.5 Mbit/s can sustain.
func backupPace() pace {
	return pace{chunkTimeout: 20 * time.Second, grace: time.Minute, minRate: 64 << 10, totalTimeout: transferTimeout}
}

// chunkBytes is the size of each write, and thus the amount of data that one deadline covers.
const chunkBytes = 64 << 10

// pacedWriter extends the write deadline as long as the client reads fast enough. It enforces
// nothing if the underlying writer has no deadlines.
type pacedWriter struct {
	http.ResponseWriter
	pace    pace
	rc      *http.ResponseController
	began   time.Time
	written int64
}

func newPacedWriter(w http.ResponseWriter, p pace) *pacedWriter {
	return &pacedWriter{ResponseWriter: w, pace: p, rc: http.NewResponseController(w), began: time.Now()}
}

// Write sends b, and fails if the client is too slow.
func (p *pacedWriter) Write(b []byte) (n int, err error) {
	for len(b) > 0 {
		chunk := b[:min(len(b), chunkBytes)]
		_ = p.rc.SetWriteDeadline(p.deadline(time.Now()))
		chunkWritten, err := p.ResponseWriter.Write(chunk)
		n, p.written = n+chunkWritten, p.written+int64(chunkWritten)
		if err != nil {
			return n, err
		}
		b = b[chunkWritten:]
	}
	return n, nil
}

// deadline returns the time by which the next chunk must be written.
func (p *pacedWriter) deadline(now time.Time) time.Time {
	end := now.Add(p.pace.chunkTimeout)
	for _, limit := range []time.Time{
		p.began.Add(p.pace.grace + time.Duration(float64(p.written)/float64(p.pace.minRate)*float64(time.Second))),
		p.began.Add(p.pace.totalTimeout),
	} {
		if limit.Before(end) {
			end = limit
		}
	}
	return end
}
