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

	upstream "github.com/prometheus/alertmanager/notify"
	"gopkg.in/telebot.v3"

	"tocsin/fsm/model"
)

// maskedError is a delivery error that is safe to show. It wraps only the context's error, because
// the errors of Alertmanager's notifiers can contain secrets.
type maskedError struct {
	text string
	ctx  error
}

func (f *maskedError) Error() string { return f.text }

func (f *maskedError) Unwrap() error { return f.ctx }

// maskError returns err with the attempt's secrets masked, truncated to model.MaxErrorBytes.
func maskError(err error, att *attempt) *maskedError {
	text := err.Error()
	var tmplErr *templateError
	if errors.As(err, &tmplErr) { // the wrapping errors only describe the sandbox
		text = "template failed: " + tmplErr.Error()
	}
	f := &maskedError{text: truncateBytes(strings.ToValidUTF8(att.mask(text, err), "\uFFFD"), model.MaxErrorBytes)}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		f.ctx = context.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		f.ctx = context.Canceled
	}
	return f
}

// RetryableFailure returns the result for a retryable attempt that failed outside of Send. err must
// not contain secrets. unsent reports that no part of the message was written.
func RetryableFailure(err error, unsent bool) Result {
	return Result{Err: err, Retryable: true, Unsent: unsent, Reason: reasonOf(context.Background(), outcome{err: err}, 0)}
}

// truncateBytes shortens s to at most n bytes, including an ellipsis, without splitting a
// character.
func truncateBytes(s string, n int) string {
	if len(s) <= n {
		return s
	}
	const mark = "…"
	return strings.ToValidUTF8(s[:n-len(mark)], "") + mark
}

// verdictOf returns the verdict for an attempt that ended with err, which may be nil.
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
// net/http sometimes returns the cause itself, and some of Alertmanager's notifiers append it
// anyway.
func withCause(err, cause error) error {
	if cause == nil {
		return err
	}
	if !errors.Is(err, cause) {
		return fmt.Errorf("%w: %w", err, cause)
	}
	if text, ok := strings.CutSuffix(err.Error(), ": "+cause.Error()); ok && strings.HasSuffix(text, cause.Error()) {
		return &rewordedError{text, err}
	}
	return err
}

// rewordedError replaces the message of an error.
type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }

func (e *rewordedError) Unwrap() error { return e.err }

// reasonOf returns the reason label for a failed attempt: the notifier's reason if it gave one, or
// else one derived from the last response or the context.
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

// gotNoResponse reports whether a request failed without a response. Such a failure is always
// retried, whatever the notifier's verdict.
func gotNoResponse(err error, status int) bool {
	var urlErr *url.Error
	return status == 0 && errors.As(err, &urlErr)
}

// retriesEverything reports whether the notifier of the named type marks every failure as
// retryable.
func retriesEverything(name string) bool { return name == "telegram" || name == "wechat" }

// isPermanentStatus reports whether repeating the request would get the same status.
func isPermanentStatus(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return false
	default:
		return status/100 == 4
	}
}

// isContentError reports whether a rejection may be due to the message's content, so that a simpler
// message could succeed. That includes errors that services report in the body of a 2xx response.
func isContentError(err error, status int) bool {
	if errors.As(err, new(contentError)) {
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

// telegramRetryAfter returns the retry delay that Telegram gave in the body of its response, or 0.
func telegramRetryAfter(err error) time.Duration {
	var flood telebot.FloodError
	if errors.As(err, &flood) {
		return clampRetryAfter(float64(flood.RetryAfter))
	}
	return 0
}

// recipientError is an SMTP server's rejection of one recipient.
type recipientError struct {
	addr  string
	reply *textproto.Error
}

func (u recipientError) Error() string { return fmt.Sprintf("%s: %v", u.addr, u.reply) }

func (u recipientError) Unwrap() error { return u.reply }

// isPermanentSMTP reports whether err is a permanent SMTP failure (RFC 5321, section 4.2.1).
func isPermanentSMTP(err error) bool {
	var reply *textproto.Error
	return errors.As(err, &reply) && reply.Code/100 == 5
}

// contentError marks an error that was caused by a message's content, not by its sender or
// recipient.
type contentError struct{ error }

func (t contentError) Unwrap() error { return t.error }

func asContentError(err error) error {
	if isPermanentSMTP(err) {
		return contentError{err}
	}
	return err
}

// setRejected records the recipients that were rejected while others were accepted.
func (att *attempt) setRejected(rejected []recipientError) {
	if att == nil {
		return
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	att.rejected = rejected
}

// addPassword records a password, so that it is masked in errors.
func (att *attempt) addPassword(password string) {
	if att == nil {
		return
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	att.passwords = append(att.passwords, password)
}

// rejectedRecipients returns a warning about the recipients that did not get a delivered message,
// and the addresses of those whose failure is temporary.
func (att *attempt) rejectedRecipients() (warning string, pending []string) {
	att.mu.Lock()
	defer att.mu.Unlock()
	var all []string
	for _, u := range att.rejected {
		all = append(all, u.Error())
		if !isPermanentSMTP(u) {
			pending = append(pending, u.addr)
		}
	}
	if len(all) > 0 {
		warning = "not delivered to " + strings.Join(all, "; ")
	}
	return warning, pending
}

// pendingDatum holds the addresses for which the last message failed temporarily, separated by
// spaces.
const pendingDatum = "tocsin.later"

// HasPendingRecipients reports whether an integration's data lists recipients that have yet to get
// its last message. See Message.PendingOnly.
func HasPendingRecipients(data model.Data) bool { return len(pendingRecipients(data)) > 0 }

func pendingRecipients(data model.Data) []string {
	for _, d := range data {
		if d.Key == pendingDatum {
			return strings.Split(d.Str, " ")
		}
	}
	return nil
}

// withPending returns data with its pending recipients replaced by pending.
func withPending(data model.Data, pending []string) model.Data {
	data = slices.DeleteFunc(slices.Clone(data), func(d model.Datum) bool { return d.Key == pendingDatum })
	if len(pending) == 0 {
		return data
	}
	more := append(data, model.Datum{Key: pendingDatum, Kind: model.DatumStr, Str: strings.Join(pending, " ")})
	if dataSize(more) > model.MaxDataBytes {
		return data // they will get the next message instead
	}
	return more
}

// The backoff parameters are the same as Alertmanager's.
const (
	backoffFirst  = 500 * time.Millisecond
	backoffCap    = time.Minute
	backoffFactor = 1.5
	backoffJitter = 0.5
)

// Backoff returns the delay after the given number of failed attempts, or 0 if there were none. The
// delay starts at 500 ms and grows by 50% per failure, up to one minute. It is then scaled by a
// factor between 0.5 and 1.5, chosen by random, which must be in [0, 1).
func Backoff(failed int, random float64) time.Duration {
	if failed < 1 {
		return 0
	}
	wait := float64(backoffFirst)
	for range min(failed-1, 64) {
		wait = min(wait*backoffFactor, float64(backoffCap))
	}
	return time.Duration(wait * (1 - backoffJitter + 2*backoffJitter*random))
}
