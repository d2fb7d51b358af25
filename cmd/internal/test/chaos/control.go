//go:build linux

package chaos

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"
)

// controlPort is the control server's port on the sink's host.
const controlPort = 8081

// control is a no-op server that provides a latency baseline, like the control group of an
// experiment. The sources post to it as they do to the nodes, over the same switch and at the same
// time. Its response times therefore show how busy the machine is. That varies, because the nodes
// share the CPUs with the switch, other runs and the race detector.
type control struct{ srv *http.Server }

func newControl(h *Host) (*control, error) {
	l, err := h.Listen(controlPort)
	if err != nil {
		return nil, err
	}
	discard := func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }
	c := &control{&http.Server{
		Handler: http.HandlerFunc(discard), ReadHeaderTimeout: postTimeout, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}}
	go func() { _ = c.srv.Serve(l) }() // returns on close
	return c, nil
}

func (c *control) close() { _ = c.srv.Close() }

// target returns the control server's name and URL for newSource.
func (c *control) target() [2]string {
	return [2]string{controlName, fmt.Sprintf("http://%s:%d", addr(sinkHost), controlPort)}
}

// controlName is the name of the control server among the targets of a source.
const controlName = "control"

// postAllowance returns the extra latency that machine load may add to a request to a node. It is
// twice the control server's p99 latency, because a request to a node passes through one more
// process.
func postAllowance(posts []Post, span Span) time.Duration {
	return seconds(2 * summarize(filterPosts(posts, true), span).P99)
}

// filterPosts returns the requests to the control server if toControl is set, and all other
// requests otherwise.
func filterPosts(posts []Post, toControl bool) []Post {
	var out []Post
	for _, p := range posts {
		if (p.Node == controlName) == toControl {
			out = append(out, p)
		}
	}
	return out
}
