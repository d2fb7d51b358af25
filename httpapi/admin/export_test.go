package admin

import (
	"net/http"
	"time"
)

// Paced is a writer with another pace than backups have.
func Paced(w http.ResponseWriter, stall, start time.Duration, rate int64) *pacedWriter {
	return newPacedWriter(w, pace{stall: stall, start: start, rate: rate, limit: transferTimeout})
}

// Began is when it began.
func (p *pacedWriter) Began() time.Time { return p.began }

// Until is by when the next piece has to be taken after so many bytes.
func (p *pacedWriter) Until(now time.Time, written int64) time.Time {
	p.written = written
	return p.deadline(now)
}

// SetExplainer replaces the service behind GET /why.
func (a *API) SetExplainer(e explainer) { a.why = e }
