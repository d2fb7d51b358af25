package button

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"
	commoncfg "github.com/prometheus/common/config"
	"github.com/slack-go/slack"
	"github.com/slack-go/slack/socketmode"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/transport"
)

const (
	// maxQueuedPresses limits the presses from Slack that wait for an earlier one.
	maxQueuedPresses = 32
	maxEventBytes    = 1 << 20
	// settleDelay is how long a connection must last to count as working.
	settleDelay = 5 * time.Second
)

// errDropped stands for Slack's reason, such as too_many_websockets, which the library does not pass on.
var errDropped = errors.New("the connection was closed at once; check whether other programs use up the app's connections")

// listenToSlack receives presses by Socket Mode until connecting fails. Slack allows three seconds to
// confirm a press and never repeats it, so the confirmation comes before the write.
func (l *listener) listenToSlack(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	client, err := l.newSocketClient(ctx)
	if err != nil {
		return err
	}
	running.Go(func() { cancel(client.RunContext(ctx)) })
	queue := make(chan *slack.InteractionCallback, maxQueuedPresses)
	defer close(queue)
	running.Go(func() {
		for c := range queue {
			action := c.ActionCallback.BlockActions[0]
			p := Press{ID: c.User.ID + " " + action.ActionTs, Value: action.Value, UserID: c.User.ID, UserName: c.User.Name}
			l.handle(p, func(ctx context.Context, a Answer) error { return l.answerSlack(ctx, c.ResponseURL, a) })
		}
	})
	var settled <-chan time.Time // nil unless a new connection has yet to last settleDelay
	for {
		select {
		case <-settled:
			settled = nil
			l.wasDropped = false
			l.recordSuccess()
		case <-ctx.Done():
			return context.Cause(ctx)
		case e := <-client.Events:
			switch data := e.Data.(type) {
			case *socketmode.ConnectedEvent:
				settled = time.After(settleDelay)
				if !l.wasDropped {
					l.recordSuccess()
				}
			case *slack.ConnectingEvent:
				if settled != nil {
					l.wasDropped = true
					return errDropped // the library would reconnect in a busy loop
				}
			case *slack.ConnectionErrorEvent:
				if limited, ok := errors.AsType[*slack.RateLimitedError](data.ErrorObj); ok {
					return &rateLimitError{limited, transport.ClampRetryAfter(limited.RetryAfter.Seconds())}
				}
				return data.ErrorObj // the library would wait for up to five minutes
			case slack.InteractionCallback:
				// Without a confirmation, Slack shows the user an error.
				actions := data.ActionCallback.BlockActions
				isOurs := len(actions) > 0 && actions[0].BlockID == notify.SlackBlockID
				if isOurs && len(queue) < cap(queue) && client.AckCtx(ctx, e.Request.EnvelopeID, nil) == nil {
					queue <- &data
				}
			}
		}
	}
}

func (l *listener) newSocketClient(ctx context.Context) (*socketmode.Client, error) {
	client, err := l.bot.Client(ctx)
	if err != nil {
		return nil, err
	}
	client.Timeout = requestTimeout
	settings := l.bot.HTTP
	tlsConfig, err := commoncfg.NewTLSConfig(&settings.TLSConfig)
	if err != nil {
		return nil, err
	}
	dialer := &websocket.Dialer{
		NetDialContext:   l.bot.Dial,
		Proxy:            settings.Proxy(),
		TLSClientConfig:  tlsConfig,
		HandshakeTimeout: requestTimeout,
	}
	api := slack.New("", slack.OptionAppLevelToken(l.token), slack.OptionAPIURL(l.bot.URL), slack.OptionHTTPClient(client))
	return socketmode.New(api, socketmode.OptionDialer(dialer), socketmode.OptionReadLimit(maxEventBytes)), nil
}

var escapeSlack = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace

// answerSlack tells the channel about a change. Only the user sees any other answer.
func (l *listener) answerSlack(ctx context.Context, responseURL string, a Answer) error {
	client, err := l.bot.Client(ctx)
	if err != nil {
		return err
	}
	m := &slack.WebhookMessage{Text: escapeSlack(a.Text), ResponseType: slack.ResponseTypeEphemeral}
	if a.Outcome == Done {
		m.ResponseType = slack.ResponseTypeInChannel
	}
	return slack.PostWebhookCustomHTTPContext(ctx, responseURL, client, m)
}
