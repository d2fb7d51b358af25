package admin

import (
	"net/http"
	"time"
)

// NewPacedWriter returns a pacedWriter with a custom pace.
func NewPacedWriter(w http.ResponseWriter, chunkTimeout, grace time.Duration, minRate int64) *pacedWriter {
	return newPacedWriter(w, pace{chunkTimeout: chunkTimeout, grace: grace, minRate: minRate, totalTimeout: transferTimeout})
}

// Began returns when the transfer began.
func (p *pacedWriter) Began() time.Time { return p.began }

// DeadlineAfter returns the deadline of the next chunk, once the given number of bytes has been
// written.
func (p *pacedWriter) DeadlineAfter(now time.Time, written int64) time.Time {
	p.written = written
	return p.deadline(now)
}

// SetExplainer replaces the service behind GET /why.
func (a *API) SetExplainer(e explainer) { a.why = e }
