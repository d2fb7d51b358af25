//go:build system

package e2e_test

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/dispatcher/service/button/buttontest"
)

// chatFixture is a cluster of three whose receiver has buttons in both services.
type chatFixture struct {
	*fixture
	slack    *buttontest.Slack
	telegram *buttontest.Telegram
}

func newChatFixture(t *testing.T, name, prefix string) *chatFixture {
	t.Helper()
	testkit.SkipOracle(t, 0, "buttons")
	l := testkit.NewLAN(t, name, prefix)
	s := &chatFixture{fixture: &fixture{t: t, lan: l, t0: time.Now()}, slack: &buttontest.Slack{AppToken: "xapp-1"}, telegram: &buttontest.Telegram{Token: "1:a"}}
	serve := func(c buttontest.Chat) string {
		listener, err := net.Listen("tcp", l.Addr(1)+":0")
		if err != nil {
			t.Fatal(err)
		}
		return buttontest.ServeChat(t, c, listener)
	}
	dir := t.TempDir()
	for file, text := range map[string]string{
		"tocsin.yml": "slack: {app_token_file: app.token}\nreceivers: {ops: {buttons: [ack, silence 1h]}}",
		"app.token":  s.slack.AppToken,
	} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s.cluster = startTrio(t, l, fmt.Sprintf(`route: {receiver: ops, group_by: [alertname], group_wait: 0s}
receivers:
  - name: ops
    slack_configs: [{app_token: xoxb-1, app_url: "%s/api/chat.postMessage"}]
    telegram_configs: [{bot_token: "1:a", chat_id: -100, api_url: "%s"}]
`, serve(s.slack), serve(s.telegram)), "--config.extensions-file="+filepath.Join(dir, "tocsin.yml"))
	s.cluster.AwaitVoters(t, 3, time.Minute)
	return s
}

func (s *chatFixture) await(what string, cond func() bool) {
	s.t.Helper()
	if !testkit.Eventually(time.Minute, 20*time.Millisecond, cond) {
		s.t.Fatalf("timed out waiting until %s\nSlack: %+v\nTelegram: %+v", what, s.slack.Messages(), s.telegram.Messages())
	}
}

// fire fires an alert, and returns the buttons of its notification in the chat.
func (s *chatFixture) fire(c buttontest.Chat, name string) (buttons map[string]string) {
	s.t.Helper()
	s.post(name, s.cluster.Running()...)
	s.await(name+" is notified", func() bool {
		for _, m := range c.Messages() {
			if !m.Answer && strings.Contains(m.Text, name) {
				buttons = m.Buttons
			}
		}
		return buttons != nil
	})
	return buttons
}

// firstInOrder returns the running node with the highest weight for listening, as package peers computes it.
func (s *chatFixture) firstInOrder() *testkit.Node {
	weight := func(n *testkit.Node) uint64 {
		return xxhash.Sum64String(string(s.status(n).Node.ID) + "\xff\xffbuttons\xff\xff")
	}
	return slices.MaxFunc(s.cluster.Running(), func(a, b *testkit.Node) int { return cmp.Compare(weight(a), weight(b)) })
}

// listener waits until the first node in the order is connected to both services, and all running nodes
// name it. Their agreement alone is not enough: the order includes a new voter a moment later than the
// status does, and a press in Slack is lost while another node takes over.
func (s *chatFixture) listener() *testkit.Node {
	s.t.Helper()
	listener := s.firstInOrder()
	ip := s.lan.Addr(11 + slices.Index(s.cluster.Nodes, listener))
	s.await(listener.Name+" listens", func() bool {
		return s.slack.Listener() == ip && s.telegram.Listener() == ip &&
			!slices.ContainsFunc(s.cluster.Running(), func(n *testkit.Node) bool {
				return !strings.Contains(n.Get(testkit.StatusPath).Body, fmt.Sprintf(`"listener":%q`, listener.Name))
			})
	})
	return listener
}

// awaitAnswer runs f, and waits for a new answer that contains want.
func (s *chatFixture) awaitAnswer(c buttontest.Chat, want string, f func()) {
	s.t.Helper()
	before := len(c.Messages())
	f()
	s.await("the chat reads "+want, func() bool {
		return slices.ContainsFunc(c.Messages()[before:], func(m buttontest.ChatMessage) bool { return m.Answer && strings.Contains(m.Text, want) })
	})
}

func (s *chatFixture) press(c buttontest.Chat, number int, value, want string) {
	s.t.Helper()
	s.awaitAnswer(c, want, func() { c.Press(number, "ann", value) })
}

// awaitState waits until all running nodes have the given numbers of acknowledgements and silences.
func (s *chatFixture) awaitState(acks, silences int) {
	s.t.Helper()
	s.await(fmt.Sprintf("there are %d acknowledgements and %d silences", acks, silences), func() bool {
		return !slices.ContainsFunc(s.cluster.Running(), func(n *testkit.Node) bool {
			all, _ := n.Silences()
			return len(all) != silences || strings.Count(n.Get("/api/tocsin/v1/acks").Body, `"by":"ann"`) != acks
		})
	})
}

// TestButtons presses buttons in both services, and then kills the listener after it was handed a
// press and before it could write.
func TestButtons(t *testing.T) {
	t.Parallel()
	s := newChatFixture(t, "bt", "198.51.171")
	listener := s.listener()
	if out, err := runTocsin(t, viaAdminSocket(listener, "status")...); !strings.Contains(out, "Slack, Telegram: the listener is "+listener.Name) {
		t.Errorf("status does not name the listener (%v):\n%s", err, out)
	}
	for i, c := range []buttontest.Chat{s.slack, s.telegram} {
		buttons := s.fire(c, fmt.Sprint("Disk", i))
		s.press(c, 1, "1"+buttons["Ack"], "not valid")
		s.press(c, 2, buttons["Ack"], "ann is on it: 1 alert")
		s.press(c, 2, buttons["Ack"], "already been handled")
		s.press(c, 3, buttons["Silence 1h"], "Silenced by ann")
		s.press(c, 3, buttons["Silence 1h"], "already been handled")
	}
	s.awaitState(2, 2)
	s.await("Slack has a confirmation of each press", func() bool { return s.slack.Confirmed() == 5 })

	inSlack, inTelegram := s.fire(s.slack, "Lost")["Ack"], s.fire(s.telegram, "Kept")["Ack"]
	listener = s.listener()
	listener.Signal(t, syscall.SIGSTOP)
	s.awaitAnswer(s.telegram, "ann is on it", func() {
		s.slack.Press(4, "ann", inSlack)
		s.telegram.Press(4, "ann", inTelegram)
		s.await("Telegram has handed over the press", func() bool { return s.telegram.Unconfirmed() == 1 })
		listener.Kill()
	})
	s.awaitState(3, 2)
	s.listener()
	s.press(s.slack, 5, inSlack, "ann is on it") // Slack does not repeat a press
	s.awaitState(4, 2)
}

// TestButtonsDuringPartition separates all nodes from each other. Whichever node gets a press keeps it
// until the partition heals.
func TestButtonsDuringPartition(t *testing.T) {
	t.Parallel()
	s := newChatFixture(t, "bp", "198.51.172")
	ack, silence := s.fire(s.telegram, "Disk")["Ack"], s.fire(s.slack, "Load")["Silence 1h"]
	s.listener()
	s.lan.Partition("n1", "n2")
	s.lan.Partition("n1", "n3")
	s.lan.Partition("n2", "n3")
	s.await("each node listens for itself", func() bool {
		return !slices.ContainsFunc(s.cluster.Nodes, func(n *testkit.Node) bool {
			return s.status(n).Cluster.Quorum.Held || !strings.Contains(n.Get(testkit.StatusPath).Body, fmt.Sprintf(`"listener":%q`, n.Name))
		})
	})
	s.press(s.telegram, 1, ack, "has no quorum")
	s.press(s.slack, 1, silence, "has no quorum")
	s.lan.Heal()
	s.awaitState(1, 1)
}
