package admin

import (
	"net/http"
	"time"
)

// Paced returns a pacedWriter with a custom pace.
func Paced(w http.ResponseWriter, stall, start time.Duration, rate int64) *pacedWriter {
	return newPacedWriter(w, pace{stall: stall, start: start, rate: rate, limit: transferTimeout})
}

// Began returns when the transfer began.
func (p *pacedWriter) Began() time.Time { return p.began }

// Until returns the deadline of the next chunk after written bytes.
func (p *pacedWriter) Until(now time.Time, written int64) time.Time {
	p.written = written
	return p.deadline(now)
}

// SetExplainer replaces the service behind GET /why.
func (a *API) SetExplainer(e explainer) { a.why = e }
