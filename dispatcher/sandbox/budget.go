package sandbox

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/prometheus/alertmanager/template"
)

// ErrBudget is wrapped by the error of a template that exceeds its budget.
var ErrBudget = errors.New("template is too expensive")

// Each limit of a budget has a base value, grows with the size of the message's data, and has a
// maximum. A step is one template node, or other work that takes about as long: 0.2 µs.
const (
	baseSteps, stepsPerByte, maxSteps    = 500_000, 16, 40_000_000
	baseMemory, memoryPerByte, maxMemory = 4 << 20, 64, 64 << 20
	baseOutput, outputPerByte, maxOutput = 1 << 20, 16, 32 << 20
	// maxTeamOutput replaces maxOutput for a team's receivers. Output stays in memory until the
	// message is sent, and a team can have many messages in flight.
	maxTeamOutput = 4 << 20

	// executionTimeout catches work that the step count underestimates. It includes the time spent
	// waiting for a lane; see enterLane.
	executionTimeout = 10 * time.Second
	// bytesPerStep is how many bytes one step can write, compare or hash.
	bytesPerStep = 128
	// maxDepth limits the nesting of actions across all template calls, and therefore the stack.
	maxDepth = 2000

	// An execution that needs more steps or memory than this counts as expensive, and must hold a
	// slot in its lane.
	cheapSteps, cheapMemory = 50_000, 512 << 10
	// cheapText is the length in bytes above which a team's text is expensive to compile.
	cheapText = 8 << 10
)

// Route labels have their own limits. In a listing, all limits are much lower, because a listing
// renders the labels of all groups and keeps the results in memory together. In a message, only the
// output limit is lower than usual.
const (
	// MaxLabelOutput is the total number of bytes that one group's route labels may render in a
	// listing.
	MaxLabelOutput = 4 << 10

	baseLabelSteps, labelStepsPerByte, maxLabelSteps = 10_000, 2, 1_000_000
	baseLabelMemory, labelMemoryPerByte              = 128 << 10, 4
	baseSentLabelOutput, sentLabelOutputPerByte      = 2 * MaxLabelOutput, 8
	// stepsPerLabel is charged for starting the template of a label.
	stepsPerLabel = 50
)

// budget tracks the resources that the templates of one message may use. It must not refer to the
// message's data, or the data would never be garbage collected (see Sandbox.budgets). Only one
// goroutine at a time renders a message.
type budget struct {
	// dataSize is the extent of the message's data.
	dataSize extent
	// These fields track the steps, the output bytes and the time that all executions have used
	// together, and the limits for the first two.
	steps, stepLimit    int
	output, outputLimit int
	spent               time.Duration
	// memoryLimit is in bytes and applies to each execution.
	memoryLimit int
	// labels caches the route labels rendered so far. A nil value marks a label that is being
	// rendered, to detect cycles. The map itself is nil if the data's route labels are already
	// rendered.
	labels map[string]*string
}

func newBudget(data *template.Data) *budget {
	size, outputCap := dataExtent(data), maxOutput
	if teamOf(data.Receiver) != "" {
		outputCap = maxTeamOutput
	}
	return &budget{
		dataSize:    size,
		stepLimit:   min(baseSteps+stepsPerByte*size.bytes, maxSteps),
		memoryLimit: min(baseMemory+memoryPerByte*size.bytes, maxMemory),
		outputLimit: min(baseOutput+outputPerByte*size.bytes, outputCap),
	}
}

// limitToLabels reduces a new budget to the limits for a group's route labels.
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

// execution is the state of rendering one text of a message.
type execution struct {
	budget    *budget
	sandbox   *Sandbox
	ctx       context.Context
	data      *template.Data
	startedAt time.Time
	// allocated is the memory, in bytes, that the running programs have allocated. depth is their
	// nesting; see maxDepth.
	allocated, depth int
	// nextClockCheck is the step count at which the clock is read again.
	nextClockCheck int
	// lane is the lane in which the execution holds a slot, or nil.
	lane chan struct{}
	// expressions caches compiled regular expressions by pattern.
	expressions map[string]*expression
	// exceeded is the last budget or context error that aborted a program.
	exceeded error
}

func (x *execution) end() {
	x.budget.spent += time.Since(x.startedAt)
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
	if x.budget.steps += n; x.budget.steps > x.budget.stepLimit {
		return x.fail("takes more than %d steps", x.budget.stepLimit)
	}
	if x.budget.steps < x.nextClockCheck {
		return nil
	}
	x.nextClockCheck = x.budget.steps + stepsPerClock
	if err := x.ctx.Err(); err != nil {
		x.exceeded = err
		return err
	}
	if x.timeLeft() <= 0 {
		return x.fail("runs for more than %s", executionTimeout)
	}
	if x.budget.steps > cheapSteps {
		return x.enterLane()
	}
	return nil
}

func (x *execution) timeLeft() time.Duration {
	return executionTimeout - x.budget.spent - time.Since(x.startedAt)
}

// checkMemory returns an error if allocating n more bytes would exceed the budget.
func (x *execution) checkMemory(n int) error {
	if n > x.budget.memoryLimit-x.allocated {
		return x.fail("needs more than %d bytes of memory", x.budget.memoryLimit)
	}
	if x.allocated+n > cheapMemory {
		return x.enterLane()
	}
	return nil
}

// allocate charges n bytes, and the steps that it takes to write them.
func (x *execution) allocate(n int) error {
	if err := x.checkMemory(n); err != nil {
		return err
	}
	x.allocated += n
	return x.step(1 + n/bytesPerStep)
}

// chargeOutput charges for a template's output, which stays in memory until the message is sent. It
// takes the results of rendering, and passes an error through unchanged.
func (x *execution) chargeOutput(out string, err error) (string, error) {
	if err == nil {
		err = x.chargeOutputBytes(len(out))
	}
	if err != nil {
		return "", err
	}
	return out, nil
}

func (x *execution) chargeOutputBytes(n int) error {
	if n > x.budget.outputLimit-x.budget.output {
		return x.fail("writes more than %d bytes", x.budget.outputLimit)
	}
	x.budget.output += n
	return nil
}

// escapeGrowth returns how many bytes a text gains from the six-byte escapes, such as \u003c, that
// encoding/json writes. The notifiers encode their messages after the sandbox has finished.
func escapeGrowth(text string) (n int) {
	for _, r := range text {
		switch r {
		case '\t', '\n', '\r':
		case '<', '>', '&', utf8.RuneError:
			n += 5
		case '\u2028', '\u2029':
			n += 3
		default:
			if r < ' ' {
				n += 5
			}
		}
	}
	return n
}

// enterLane waits for a slot in the lane of the receiver's team. A lane is a semaphore for
// expensive executions. A team's expensive templates therefore use at most one CPU and one memory
// budget, however many messages are due.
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
		return x.fail("waited %s for other expensive templates", executionTimeout)
	case <-x.ctx.Done():
		x.exceeded = x.ctx.Err()
		return x.exceeded
	}
}
