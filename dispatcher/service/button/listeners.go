package button

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/loop"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

const (
	// checkInterval is how often a node checks whether it is the listener, and rereads the tokens.
	checkInterval = time.Second
	// retryInterval is the wait after a connection has failed.
	retryInterval = 5 * time.Second
	// handOverFailures is the number of failures in a row after which the next node listens too.
	handOverFailures = 2
	// pressTimeout limits carrying out a press, and requestTimeout a request to a service.
	pressTimeout   = 30 * time.Second
	requestTimeout = 10 * time.Second
)

// listener receives the presses of one bot.
type listener struct {
	service         *Service
	bot             *notify.Bot
	bit             Bots
	receiver, token string
	tokenErr        error
	stop            context.CancelFunc
	// problem is nil unless the connection is failing.
	problem atomic.Pointer[model.ButtonProblem]
	// ownFailures counts the failures in a row that another node might not have.
	ownFailures atomic.Int64
	// wasDropped is set if Slack closed the last connection at once. A new one then proves nothing until it lasts.
	wasDropped bool
	// offset is the ID of the next Telegram update. Sending it confirms the earlier ones.
	offset int
}

// run listens until ctx is done.
func (l *listener) run(ctx context.Context) {
	l.service.opts.Logger.Info("Listening for button presses", "service", l.bot.Service, "receiver", l.receiver)
	listen := l.pollTelegram
	if l.bot.Service == notify.Slack {
		listen = l.listenToSlack
	}
	for {
		err := l.tokenErr
		if err == nil {
			err = listen(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		l.recordFailure(err)
		delay := retryInterval
		if limited, ok := errors.AsType[*rateLimitError](err); ok {
			delay = max(delay, limited.retryAfter)
		}
		if !loop.Sleep(ctx, delay) {
			return
		}
	}
}

// rateLimitError means that the service has asked for a pause.
type rateLimitError struct {
	error
	retryAfter time.Duration
}

// recordSuccess notes that presses can arrive.
func (l *listener) recordSuccess() {
	l.problem.Store(nil)
	l.ownFailures.Store(0)
}

// recordFailure counts a failure, and logs it unless it continues an earlier one.
func (l *listener) recordFailure(err error) {
	s := l.service
	s.failures.WithLabelValues(strings.ToLower(l.bot.Service)).Inc()
	if errors.Is(err, errConflict) || errors.As(err, new(*rateLimitError)) {
		l.ownFailures.Store(0) // a second listener would make it worse
	} else {
		l.ownFailures.Add(1)
	}
	p := &model.ButtonProblem{
		Service:  l.bot.Service,
		Receiver: l.receiver,
		Error:    l.describe(err),
		Conflict: errors.Is(err, errConflict),
		Since:    model.At(s.opts.Now()),
	}
	if old := l.problem.Load(); old != nil && old.Conflict == p.Conflict {
		p.Since = old.Since
	} else {
		s.opts.Logger.Warn("Failed to listen for button presses; retrying", "service", p.Service, "receiver", p.Receiver, "err", p.Error)
	}
	l.problem.Store(p)
}

// describe returns the text of err without secrets.
func (l *listener) describe(err error) string {
	return fmt.Sprintf("%.200s", l.bot.Mask(err, l.token))
}

// handle carries out a press and answers it. It finishes even if the listener is stopped meanwhile,
// unless the node is shutting down.
func (l *listener) handle(p Press, reply func(context.Context, Answer) error) {
	s := l.service
	p.Service, p.Token = l.bot.Service, l.token
	ctx, cancel := context.WithTimeout(s.ctx, pressTimeout)
	defer cancel()
	a := s.Press(ctx, p)
	ctx, cancel = context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	if err := reply(ctx, a); err != nil {
		s.opts.Logger.Warn("Failed to answer button press", "service", p.Service, "outcome", a.Outcome, "err", l.describe(err))
	}
}
