package admin

import (
	"net/http"
	"time"
)

// pace is the minimum speed at which a client must download a backup. A download pins a snapshot of
// the state, so concurrent changes take extra disk space until it ends. The minimum speed prevents
// a stalled client from pinning the snapshot for long.
//
// Writing the backup to a file first would avoid this. But then a node with a full disk could not
// be backed up, and the secrets would be on disk twice.
type pace struct {
	// chunkTimeout limits the time for writing one chunk.
	chunkTimeout time.Duration
	// grace is the extra time that a client gets on top of what minRate allows.
	grace time.Duration
	// minRate is the required average speed, in bytes per second.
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

// pacedWriter extends the write deadline as long as the client reads fast enough. It has no effect
// if the underlying writer does not support deadlines.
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
		n += chunkWritten
		p.written += int64(chunkWritten)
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
