package sandbox

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/alertmanager/template"
)

// ErrBudget is wrapped by the error of a template that exceeds its budget.
var ErrBudget = errors.New("template is too expensive")

// Each limit of a budget has a base, grows with every byte of the message's data, and has a
// maximum. A step is one node of a template, or work that takes about as long: 0.2 µs.
const (
	baseSteps, stepsPerByte, maxSteps    = 500_000, 16, 40_000_000
	baseMemory, memoryPerByte, maxMemory = 4 << 20, 64, 64 << 20
	baseOutput, outputPerByte, maxOutput = 1 << 20, 16, 32 << 20

	// maxTime catches work that steps underestimate. It includes the wait for a lane.
	maxTime = 10 * time.Second
	// maxDepth limits the nesting of actions through all template calls, and so the stack.
	maxDepth = 2000

	// An execution that needs more than this must have a place in its lane.
	cheapSteps, cheapMemory = 50_000, 512 << 10
)

// In a listing, the route labels of a group have a much smaller budget, because it renders those of
// all groups and holds the results together. For a message, only their output has a smaller limit.
const (
	// MaxLabelOutput is how many bytes the templates of one group's route labels may write together
	// in a listing.
	MaxLabelOutput = 4 << 10

	baseLabelSteps, labelStepsPerByte, maxLabelSteps = 10_000, 2, 1_000_000
	baseLabelMemory, labelMemoryPerByte              = 128 << 10, 4
	baseSentLabelOutput, sentLabelOutputPerByte      = 2 * MaxLabelOutput, 8
	// stepsPerLabel is charged for starting the template of a label.
	stepsPerLabel = 50
)

// budget is what the templates of one message may still use. It must not refer to the
// message's data. A message is rendered by one goroutine at a time.
type budget struct {
	// dataSize is the extent of the message's data.
	dataSize extent
	// steps, output (in bytes) and spent count over all executions.
	steps, stepLimit    int
	output, outputLimit int
	spent               time.Duration
	// memoryLimit is in bytes and applies to each execution.
	memoryLimit int
	// labels are the route labels rendered so far, with nil for those in progress. The map
	// is nil if the data's route labels are already rendered.
	labels map[string]*string
}

func newBudget(data *template.Data) *budget {
	size := dataExtent(data)
	return &budget{
		dataSize:    size,
		stepLimit:   min(baseSteps+stepsPerByte*size.bytes, maxSteps),
		memoryLimit: min(baseMemory+memoryPerByte*size.bytes, maxMemory),
		outputLimit: min(baseOutput+outputPerByte*size.bytes, maxOutput),
	}
}

// limitToLabels turns a new budget into that of a group's route labels.
func (b *budget) limitToLabels(listing bool) {
	b.labels = make(map[string]*string)
	if !listing {
		b.outputLimit = min(baseSentLabelOutput+sentLabelOutputPerByte*b.dataSize.bytes, b.outputLimit)
		return
	}
	b.stepLimit = min(baseLabelSteps+labelStepsPerByte*b.dataSize.bytes, maxLabelSteps)
	b.memoryLimit = min(baseLabelMemory+labelMemoryPerByte*b.dataSize.bytes, b.memoryLimit)
	b.outputLimit = MaxLabelOutput
}

// execution is the rendering of one text of a message.
type execution struct {
	*budget
	sandbox *Sandbox
	ctx     context.Context
	data    *template.Data
	began   time.Time
	// held is the memory in bytes that the running programs have allocated.
	held, depth int
	// nextClock is the step count at which the clock is read again.
	nextClock int
	// lane is the lane in which the execution has a place, or nil.
	lane chan struct{}
	// expressions are the compiled regular expressions, by pattern.
	expressions map[string]*expression
	// exceeded is the last error that ended a program from outside.
	exceeded error
}

func (x *execution) end() {
	x.spent += time.Since(x.began)
	if x.lane != nil {
		<-x.lane
	}
}

func (x *execution) fail(format string, args ...any) error {
	x.exceeded = fmt.Errorf("%w: it %s", ErrBudget, fmt.Sprintf(format, args...))
	return x.exceeded
}

// step charges n steps.
func (x *execution) step(n int) error {
	const stepsPerClock = 64
	if x.steps += n; x.steps > x.stepLimit {
		return x.fail("takes more than %d steps", x.stepLimit)
	}
	if x.steps < x.nextClock {
		return nil
	}
	x.nextClock = x.steps + stepsPerClock
	if err := x.ctx.Err(); err != nil {
		x.exceeded = err
		return err
	}
	if x.timeLeft() <= 0 {
		return x.fail("runs for more than %s", maxTime)
	}
	if x.steps > cheapSteps {
		return x.enterLane()
	}
	return nil
}

func (x *execution) timeLeft() time.Duration { return maxTime - x.spent - time.Since(x.began) }

// fits returns an error unless n more bytes can be allocated.
func (x *execution) fits(n int) error {
	if n > x.memoryLimit-x.held {
		return x.fail("needs more than %d bytes of memory", x.memoryLimit)
	}
	if x.held+n > cheapMemory {
		return x.enterLane()
	}
	return nil
}

// allocate charges n bytes, and the steps that it takes to write them.
func (x *execution) allocate(n int) error {
	const bytesPerStep = 128
	if err := x.fits(n); err != nil {
		return err
	}
	x.held += n
	return x.step(1 + n/bytesPerStep)
}

// keep charges for an output that stays in memory until the message is sent. It passes err on.
func (x *execution) keep(out string, err error) (string, error) {
	if err != nil {
		return "", err
	}
	if len(out) > x.outputLimit-x.output {
		return "", x.fail("writes more than %d bytes", x.outputLimit)
	}
	x.output += len(out)
	return out, nil
}

// enterLane waits for a place among the expensive executions of the receiver's team. However
// many of a team's messages are due, they then take one processor and one budget of memory.
func (x *execution) enterLane() error {
	if x.lane != nil {
		return nil
	}
	lane := x.sandbox.lane(x.data.Receiver)
	timeout := time.NewTimer(x.timeLeft())
	defer timeout.Stop()
	select {
	case lane <- struct{}{}:
		x.lane = lane
		return nil
	case <-timeout.C:
		return x.fail("waited %s for other expensive templates", maxTime)
	case <-x.ctx.Done():
		x.exceeded = x.ctx.Err()
		return x.exceeded
	}
}
