package app

import (
	"context"
	"strings"

	"tocsin/dispatcher"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// receivers are those of the active configuration, for the API.
type receivers struct {
	*dispatcher.Dispatcher
	audit members
}

// SendTest sends a test message and notes that in the audit. Without a quorum it is still sent, and
// only logged: then it matters most whether a receiver is reached.
func (r receivers) SendTest(ctx context.Context, t dispatcher.TestRequest) ([]dispatcher.TestResult, error) {
	tried, err := r.Dispatcher.SendTest(ctx, t)
	if err != nil {
		return nil, err
	}
	var said []string
	for i := range tried {
		became := " ok"
		if tried[i].Result.Err != nil {
			became = " failed"
		}
		said = append(said, tried[i].Integration+became)
	}
	note := command.Note("receiver.test", t.Receiver, strings.Join(said, ", "))
	r.audit.noteOrLog(context.WithoutCancel(ctx), note)
	return tried, nil
}

// heartbeats are the heartbeats and pings of the active configuration, for the API.
type heartbeats struct {
	dispatch *dispatcher.Dispatcher
	audit    members
}

// List implements admin.Heartbeats.
func (h heartbeats) List() model.Heartbeats {
	return model.Heartbeats{Heartbeats: h.dispatch.Heartbeats().List(), Pings: h.dispatch.Pings()}
}

// Beat implements admin.Heartbeats.
func (h heartbeats) Beat(name, from string) error { return h.dispatch.Heartbeats().Beat(name, from) }

// Forget implements admin.Heartbeats. It needs no quorum; without one it is only logged.
func (h heartbeats) Forget(ctx context.Context, name string, labels map[string]string) ([]model.Heartbeat, error) {
	gone, err := h.dispatch.Heartbeats().Forget(name, labels)
	if err == nil {
		note := command.Note("heartbeat.forget", name, model.Heartbeat{Name: name, Labels: labels}.Source())
		h.audit.noteOrLog(context.WithoutCancel(ctx), note)
	}
	return gone, err
}
