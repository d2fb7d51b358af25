package notify

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	upstream "github.com/prometheus/alertmanager/notify"
	"gopkg.in/telebot.v3"

	"tocsin/fsm/model"
)

// failure is why a message was not taken, in words that may be shown. It wraps
// nothing but the context's errors: what upstream's errors hold may be secret.
type failure struct {
	text string
	ctx  error
}

func (f *failure) Error() string { return f.text }

func (f *failure) Unwrap() error { return f.ctx }

// newFailure is err without what x has sent that is secret.
func newFailure(err error, x *exchange) *failure {
	text := err.Error()
	var broken *templateError
	if errors.As(err, &broken) { // around it is only how it was rendered
		text = "a template fails: " + broken.Error()
	}
	f := &failure{text: shortened(strings.ToValidUTF8(x.masked(text, err), "\uFFFD"), model.MaxErrorBytes)}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		f.ctx = context.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		f.ctx = context.Canceled
	}
	return f
}

// RetryableFailure returns the result of an attempt that ended outside of Send and may be retried. err
// must have no secrets. unsent says that nothing of the message has left.
func RetryableFailure(err error, unsent bool) Result {
	return Result{Err: err, Retryable: true, Unsent: unsent, Reason: reasonOf(context.Background(), outcome{err: err}, 0)}
}

// shortened is s cut to at most n bytes, at a character.
func shortened(s string, n int) string {
	if len(s) <= n {
		return s
	}
	const mark = "…"
	cut := n - len(mark)
	for cut > 0 && !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + mark
}

// verdictOf returns the verdict on an attempt that ended with err, which may be nil.
func verdictOf(retry bool, err error, reason upstream.Reason) upstream.NotifyVerdict {
	switch {
	case err == nil:
		return upstream.Success()
	case retry:
		return upstream.Retry(0, err, reason)
	default:
		return upstream.Unrecoverable(err, reason)
	}
}

// withCause returns err with exactly one mention of cause, the reason why its context ended.
// net/http sometimes returns the cause itself, and some of upstream's notifiers append it anyway.
func withCause(err, cause error) error {
	if cause == nil {
		return err
	}
	if !errors.Is(err, cause) {
		return fmt.Errorf("%w: %w", err, cause)
	}
	if text, ok := strings.CutSuffix(err.Error(), ": "+cause.Error()); ok && strings.HasSuffix(text, cause.Error()) {
		return &reworded{text, err}
	}
	return err
}

// reworded is an error with another text.
type reworded struct {
	text string
	err  error
}

func (e *reworded) Error() string { return e.text }

func (e *reworded) Unwrap() error { return e.err }

// reasonOf returns the reason label of a failed attempt: the notifier's reason
// if it gave one, or else one derived from the last response or the context.
func reasonOf(ctx context.Context, o outcome, status int) string {
	err := o.err
	switch {
	case o.reason == upstream.ContextCanceledReason && errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return upstream.ContextDeadlineExceededReason.String() // the caller cancels at its deadline
	case o.reason != upstream.DefaultReason:
		return o.reason.String()
	case status/100 == 4 || status/100 == 5:
		return upstream.GetFailureReasonFromStatusCode(status).String()
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(ctx.Err(), context.DeadlineExceeded):
		return upstream.ContextDeadlineExceededReason.String()
	case errors.Is(err, context.Canceled) || ctx.Err() != nil:
		return upstream.ContextCanceledReason.String()
	default:
		return upstream.DefaultReason.String()
	}
}

// unanswered reports whether a request failed without an answer. That is worth
// another try, whatever the notifier says: Jira's gives up where nobody answers
// its first question.
func unanswered(err error, status int) bool {
	var at *url.Error
	return status == 0 && errors.As(err, &at)
}

// retriesAll reports whether a type's notifier calls every failure worth another try.
func retriesAll(name string) bool { return name == "telegram" || name == "wechat" }

// final reports whether a status is the answer to every try of the same request.
func final(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return false
	default:
		return status/100 == 4
	}
}

// aboutMessage reports whether a refusal may be because of what the message says: then
// another message may be taken. Services that answer 200 say in the body what they do
// not like.
func aboutMessage(err error, status int) bool {
	if errors.As(err, new(textRefused)) {
		return true
	}
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong,
		http.StatusUnprocessableEntity, http.StatusRequestHeaderFieldsTooLarge:
		return true
	default:
		return status/100 == 2
	}
}

// floodWait is how long Telegram asked to be left alone; it says so in the body
// of its answer.
func floodWait(err error) time.Duration {
	var flood telebot.FloodError
	if errors.As(err, &flood) {
		return bounded(float64(flood.RetryAfter))
	}
	return 0
}

// unreachable is an address that a mail server refuses, and its answer.
type unreachable struct {
	addr   string
	answer *textproto.Error
}

func (u unreachable) Error() string { return fmt.Sprintf("%s: %v", u.addr, u.answer) }

func (u unreachable) Unwrap() error { return u.answer }

// permanent reports whether a mail server would answer the same again (RFC 5321, 4.2.1).
func permanent(err error) bool {
	var answer *textproto.Error
	return errors.As(err, &answer) && answer.Code/100 == 5
}

// textRefused is an error about what a message says, not about its sender or receiver.
type textRefused struct{ error }

func (t textRefused) Unwrap() error { return t.error }

func refusedText(err error) error {
	if permanent(err) {
		return textRefused{err}
	}
	return err
}

// without takes down who does not get a message that others get.
func (x *exchange) without(refused []unreachable) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.lacking = refused
}

// logsIn takes down a password.
func (x *exchange) logsIn(password string) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.passwords = append(x.passwords, password)
}

// missed says who did not get a message that arrived, and which of them may get it
// later.
func (x *exchange) missed() (warning string, later []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var all []string
	for _, u := range x.lacking {
		all = append(all, u.Error())
		if !permanent(u) {
			later = append(later, u.addr)
		}
	}
	if len(all) > 0 {
		warning = "the others got it, but not " + strings.Join(all, "; ")
	}
	return warning, later
}

// laterKey is the datum with the addresses that the last message did not reach, and that
// the mail server said to try later.
const laterKey = "tocsin.later"

// HasPendingRecipients reports whether somebody has still to get the last message of an
// integration that keeps data: see Message.Rest.
func HasPendingRecipients(data model.Data) bool { return len(laterOf(data)) > 0 }

func laterOf(data model.Data) []string {
	for _, d := range data {
		if d.Key == laterKey {
			return strings.Split(d.Str, " ")
		}
	}
	return nil
}

// withLater is data with these addresses in the place of those that it has.
func withLater(data model.Data, later []string) model.Data {
	data = slices.DeleteFunc(slices.Clone(data), func(d model.Datum) bool { return d.Key == laterKey })
	if len(later) == 0 {
		return data
	}
	more := append(data, model.Datum{Key: laterKey, Kind: model.DatumStr, Str: strings.Join(later, " ")})
	if dataSize(more) > model.MaxDataBytes {
		return data // they get the next message
	}
	return more
}

// The back-off between tries, as Alertmanager's.
const (
	backoffFirst  = 500 * time.Millisecond
	backoffCap    = time.Minute
	backoffFactor = 1.5
	backoffJitter = 0.5
)

// Backoff is how long to wait after the given number of failed tries, from 1:
// half a second, growing by half each time to at most a minute, and then taken
// anywhere between half and one and a half of it. chance is a number in [0, 1),
// from the caller, so that the rule itself has no chance in it. Fewer than one
// failed try needs no wait.
func Backoff(failed int, chance float64) time.Duration {
	if failed < 1 {
		return 0
	}
	wait := float64(backoffFirst)
	for range min(failed-1, 64) {
		wait = min(wait*backoffFactor, float64(backoffCap))
	}
	return time.Duration(wait * (1 - backoffJitter + 2*backoffJitter*chance))
}
