package app

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// maxLogBytes limits the queued lines. At the limit, the older half is dropped, so that a slow
	// collector gets a few large gaps instead of a report after each line.
	maxLogBytes = 4 << 20
	// logFlushTimeout is how long an exit waits for all queued lines, and then for the lastLogBytes,
	// which give the reason for the exit.
	logFlushTimeout = 2 * time.Second
	lastLogBytes    = 2 << 10
)

// LogQueue writes the log in the background and in order, so that nothing waits for a slow or stalled
// collector (I31). It is safe for concurrent use.
type LogQueue struct {
	// Dropped counts the lost lines. The caller registers it.
	Dropped prometheus.Counter

	done chan struct{} // closed when run returns

	mu         sync.Mutex // guards the following fields
	changed    sync.Cond  // signals a new line, or Close
	lines      [][]byte
	size       int // of lines, in bytes
	unreported int // lines dropped since the last report
	closed     bool
}

// Open returns a logger that writes to w through a queue. Call it after parsing. The caller must close
// the queue.
func (l *Log) Open(w io.Writer) (*slog.Logger, *LogQueue) {
	q := &LogQueue{
		Dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "tocsin_log_lines_dropped_total",
			Help: "Log lines lost because standard error was blocked or failed.",
		}),
		done: make(chan struct{}),
	}
	q.changed.L = &q.mu
	go q.run(w, l.logger(w))
	return l.logger(q), q
}

// Write queues one line. It never blocks or fails.
func (q *LogQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lines = append(q.lines, bytes.Clone(line))
	q.size += len(line)
	if q.size > maxLogBytes {
		q.trim(maxLogBytes / 2)
	}
	q.changed.Signal()
	return len(line), nil
}

// Close waits until the queued lines are written. It abandons a write that is still blocked after
// twice logFlushTimeout.
func (q *LogQueue) Close() {
	for _, keep := range []int{maxLogBytes, lastLogBytes} {
		q.mu.Lock()
		q.closed = true
		q.trim(keep)
		q.changed.Signal()
		q.mu.Unlock()
		select {
		case <-q.done:
			return
		case <-time.After(logFlushTimeout):
		}
	}
}

// run writes the lines to w. direct bypasses the queue, so a report appears where the lines are missing.
func (q *LogQueue) run(w io.Writer, direct *slog.Logger) {
	defer close(q.done)
	for line := q.next(); line != nil; line = q.next() {
		_, err := w.Write(line)
		if lost := q.finishWrite(err); lost > 0 {
			direct.Error("Dropped log lines; check the collector that reads standard error", "lines", lost)
		}
	}
}

// next waits for a line. It returns nil once the queue is closed and empty.
func (q *LogQueue) next() []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) == 0 {
		if q.closed {
			return nil
		}
		q.changed.Wait()
	}
	return q.pop()
}

// finishWrite records the result of a write, and returns the number of lost lines to report now.
func (q *LogQueue) finishWrite(err error) (lost int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil {
		q.unreported++
		q.Dropped.Inc()
		return 0
	}
	lost = q.unreported
	q.unreported = 0
	return lost
}

// trim drops the oldest lines until size bytes or one line are left. The caller must hold q.mu.
func (q *LogQueue) trim(size int) {
	for q.size > size && len(q.lines) > 1 {
		q.pop()
		q.unreported++
		q.Dropped.Inc()
	}
}

// pop removes and returns the oldest line. The caller must hold q.mu.
func (q *LogQueue) pop() []byte {
	line := q.lines[0]
	q.lines[0] = nil
	q.lines = q.lines[1:]
	q.size -= len(line)
	return line
}
