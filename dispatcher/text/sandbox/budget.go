package sandbox

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/template"
)

// ErrBudget is wrapped by the error of a template that exceeds a limit.
var ErrBudget = errors.New("template is too expensive")

// The limits for rendering one text.
const (
	// A step is a loop iteration or a template call.
	baseSteps, stepsPerAlert = 100_000, 2_000
	// The size limit applies to the output, and to the result of each function.
	baseBytes        = 4 << 20
	bytesPerDataByte = 64
	maxBytes         = 64 << 20

	maxDepth    = 200
	maxDuration = 10 * time.Second
)

// execution is the state of rendering one text.
type execution struct {
	sandbox      *Sandbox
	ctx          context.Context
	data         *template.Data
	startedAt    time.Time
	steps, depth int
	// dataBytes is the size of the alerts, or 0 until sizeLimit needs it.
	dataBytes int
	// labels caches the route labels rendered so far. A nil value marks a label that is being
	// rendered. The map is nil if the data's route labels are already rendered.
	labels map[string]*string
	// exceeded is the limit that aborted the template, or nil.
	exceeded error
}

func (x *execution) fail(format string, args ...any) error {
	x.exceeded = fmt.Errorf("%w: it %s", ErrBudget, fmt.Sprintf(format, args...))
	return x.exceeded
}

// step counts one step, and adds nesting to the depth of template calls.
func (x *execution) step(nesting int) error {
	x.steps++
	x.depth += nesting
	switch limit := baseSteps + stepsPerAlert*len(x.data.Alerts); {
	case x.steps > limit:
		return x.fail("takes more than %d steps", limit)
	case x.depth > maxDepth:
		return x.fail("nests template calls more than %d deep", maxDepth)
	case time.Since(x.startedAt) > maxDuration:
		return x.fail("runs for more than %s", maxDuration)
	}
	return x.ctx.Err()
}

func (x *execution) sizeLimit() int {
	const perAlert, perPair = 256, 32
	if x.dataBytes == 0 {
		for _, a := range x.data.Alerts {
			x.dataBytes += perAlert + len(a.GeneratorURL)
			for _, pairs := range []template.KV{a.Labels, a.Annotations} {
				for name, value := range pairs {
					x.dataBytes += perPair + len(name) + len(value)
				}
			}
		}
	}
	return min(baseBytes+bytesPerDataByte*x.dataBytes, maxBytes)
}

// checkSize returns an error if a string of n bytes is too long.
func (x *execution) checkSize(n int) error {
	if n > baseBytes && n > x.sizeLimit() {
		return x.fail("writes more than %d bytes", x.sizeLimit())
	}
	return nil
}

// output collects a template's output, up to the size limit.
type output struct {
	x    *execution
	text strings.Builder
}

// Write implements io.Writer.
func (o *output) Write(b []byte) (int, error) {
	if err := o.x.checkSize(o.text.Len() + len(b)); err != nil {
		return 0, err
	}
	return o.text.Write(b)
}
