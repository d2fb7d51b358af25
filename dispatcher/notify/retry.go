package notify

import (
	"errors"
	"net/http"
	"net/url"
	"time"

	"gopkg.in/telebot.v3"

	"tocsin/dispatcher/notify/transport"
)

// gotNoResponse reports whether a request failed without a response. Such a failure is always
// retried, whatever the notifier's verdict.
func gotNoResponse(err error, status int) bool {
	var urlErr *url.Error
	return status == 0 && errors.As(err, &urlErr)
}

// retriesEverything reports whether the notifier of the named type marks every failure as
// retryable.
func retriesEverything(name string) bool { return name == "telegram" || name == "wechat" }

// isContentError reports whether a rejection may be due to the message's content, so that a simpler
// message could succeed. That includes errors that services report in the body of a 2xx response.
func isContentError(err error, status int) bool {
	if errors.As(err, new(transport.ContentError)) {
		return true
	}
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong,
		http.StatusUnprocessableEntity, http.StatusRequestHeaderFieldsTooLarge:
		return true
	default:
		return status/100 == 2 && !isUnconfirmedBySlack(err)
	}
}

// telegramRetryAfter returns the retry delay that Telegram gave in the body of its response, or 0.
func telegramRetryAfter(err error) time.Duration {
	var flood telebot.FloodError
	if errors.As(err, &flood) {
		return transport.ClampRetryAfter(float64(flood.RetryAfter))
	}
	return 0
}

// The backoff parameters are the same as Alertmanager's.
const (
	backoffFirst  = 500 * time.Millisecond
	backoffCap    = time.Minute
	backoffFactor = 1.5
	backoffJitter = 0.5
)

// Backoff returns the delay after the given number of failed attempts, or 0 if there were none. The
// delay starts at 500 ms and grows by 50% per failure, up to one minute. It is then multiplied by
// 0.5+random for jitter; the caller passes a random number in [0, 1).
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
