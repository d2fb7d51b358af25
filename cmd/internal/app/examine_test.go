package app_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"

	"tocsin/cmd/internal/app"
	"tocsin/httpapi/doctor"
)

// The incomplete facts of a canceled request are not cached for the next one.
func TestExamineForgetsWhatWasCutShort(t *testing.T) {
	url, _ := hook(t)
	n := open(t, alone(t, hookConfig(url)))
	gone, giveUp := context.WithCancel(t.Context())
	giveUp()
	if r := receiverOf(gone, t, n); r.Error == "" {
		t.Fatal("a canceled request reached the receiver, so the test proves nothing")
	}
	if r := receiverOf(t.Context(), t, n); r.Error != "" {
		t.Errorf("the receiver is not reached: %s", r.Error)
	}
}

// A request can be canceled while another one is waiting for an unresponsive receiver.
func TestExamineMayBeGivenUp(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	n := open(t, alone(t, hookConfig("https://"+l.Addr().String())))
	first, end := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.Examine(first) })
	defer wg.Wait()
	defer end()
	c, err := l.Accept() // the first request now waits for the TLS handshake
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	gone, giveUp := context.WithCancel(t.Context())
	giveUp()
	answers := n.Examine(gone)
	if len(answers) != 1 || answers[0].Facts != nil || !strings.Contains(answers[0].Error, "another diagnosis") {
		t.Errorf("%+v", answers)
	}
}

func receiverOf(ctx context.Context, t *testing.T, n *app.Node) doctor.Target {
	t.Helper()
	answers := n.Examine(ctx)
	if len(answers) != 1 || answers[0].Facts == nil || len(answers[0].Facts.Receivers) != 1 {
		t.Fatalf("%+v", answers)
	}
	return answers[0].Facts.Receivers[0]
}
