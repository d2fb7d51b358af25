package app_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/test/testkit"
)

// stalled is a delay that outlasts every test.
const stalled = 1000 * time.Hour

// logCollector reads a node's standard error.
type logCollector struct {
	logBuffer
	delay    atomic.Int64 // for each line, until repair is called
	failing  atomic.Bool
	repaired <-chan struct{}
	repair   func()
}

func (c *logCollector) Write(p []byte) (int, error) {
	if c.failing.Load() {
		return 0, io.ErrClosedPipe
	}
	select {
	case <-time.After(time.Duration(c.delay.Load())):
	case <-c.repaired:
	}
	return c.logBuffer.Write(p)
}

// openLog opens a log as the server command does.
func openLog(t *testing.T, level string) (*slog.Logger, *app.LogQueue, *logCollector) {
	t.Helper()
	flags, err := parse(t, "--log.format=json", "--log.level="+level)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := &logCollector{repaired: ctx.Done(), repair: cancel}
	logger, queue := flags.Log.Open(c)
	t.Cleanup(queue.Close)
	return logger, queue, c
}

// I31: I1 holds while the log is blocked. If logging does wait, this test may hang instead of failing,
// because virtual time stands still while a goroutine waits for the logger's mutex.
func TestBlockedLogDelaysNothing(t *testing.T) {
	for _, tt := range []struct {
		size, blocked int
		delay         time.Duration
	}{
		{1, 1, stalled},
		{3, 2, stalled},
		{3, 3, stalled},
		{1, 1, 200 * time.Millisecond},
		{3, 2, 5 * time.Second},
		{3, 3, 200 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("%d of %d take %v", tt.blocked, tt.size, tt.delay), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				collectors := make(map[*testNode]*logCollector)
				tc := newTestClusterWith(t, tt.size, func(n *testNode) { n.opts.Logger, _, collectors[n] = openLog(t, "debug") })
				tc.wantNotification("Before")
				leader, followers := tc.leader()
				tc.nodes = append(followers, leader) // the last one dies first
				for _, n := range tc.nodes[:tt.blocked] {
					collectors[n].delay.Store(int64(tt.delay))
					for range 80 {
						n.opts.Logger.Info("Overflowing the queue", "text", strings.Repeat("x", 64<<10))
					}
				}

				tc.postBurst("Healthy")
				tc.wantBurst("Healthy", testGroupWait+time.Second)

				tc.receiver.RespondWith(http.StatusServiceUnavailable)
				tc.postBurst("Retried")
				time.Sleep(10 * time.Second)
				tc.receiver.RespondWith(http.StatusOK)
				tc.wantBurst("Retried", 30*time.Second)

				// The first death needs an election, and the second leaves no quorum.
				for left := tt.size - 1; left > 0; left-- {
					dead := tc.nodes[left]
					tc.nodes = tc.nodes[:left]
					tc.partition(dead, tc.nodes)
					defer dead.Close(context.Background())
					name := fmt.Sprintf("With%dNodes", left)
					tc.postBurst(name)
					tc.wantBurst(name, 30*time.Second)
				}
			})
		})
	}
}

const burstGroups = 6

func (tc *testCluster) postBurst(name string) {
	for i := range burstGroups {
		tc.post(fmt.Sprintf(`{"alertname":"%s%d"}`, name, i), time.Now().Add(time.Hour))
	}
}

// wantBurst waits until the receiver has accepted one message for each group of postBurst.
func (tc *testCluster) wantBurst(name string, within time.Duration) {
	tc.t.Helper()
	waitFor(tc.t, within, "each group of "+name+" is notified once", func() bool {
		isOther := func(a testkit.Arrival) bool { return !strings.Contains(a.Message.GroupKey, name) }
		return len(slices.DeleteFunc(tc.receiver.Accepted(), isOther)) == burstGroups
	})
}

// I31: each line is either written in order, or counted and reported. The last one is written.
func TestLogAccountsForEveryLine(t *testing.T) {
	for name, tt := range map[string]struct {
		lines             int
		delay             time.Duration
		failing, wantLoss bool
	}{
		"working":         {lines: 2000},
		"slow":            {lines: 100, delay: 10 * time.Millisecond},
		"too slow":        {lines: 6000, delay: 200 * time.Millisecond, wantLoss: true},
		"briefly stalled": {lines: 2000, delay: stalled},
		"stalled":         {lines: 9000, delay: stalled, wantLoss: true},
		"failing":         {lines: 10, failing: true, wantLoss: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			logger, queue, c := openLog(t, "error")
			c.delay.Store(int64(tt.delay))
			c.failing.Store(tt.failing)
			start := time.Now()
			for i := 1; i < tt.lines; i++ {
				logger.Error("Line", "number", i, "text", strings.Repeat("x", 1000))
			}
			if waited := time.Since(start); waited > 0 {
				t.Fatalf("%s: logging waited %v, want 0", name, waited)
			}
			synctest.Wait()
			c.failing.Store(false)
			if tt.delay == stalled {
				c.repair()
			}
			logger.Error("Exiting", "number", tt.lines)
			queue.Close()

			var last, written, reported int
			for text := range strings.Lines(c.String()) {
				var line struct{ Number, Lines int }
				if err := json.Unmarshal([]byte(text), &line); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				switch {
				case line.Lines > 0:
					reported += line.Lines
				case line.Number <= last:
					t.Fatalf("%s: line %d follows line %d", name, line.Number, last)
				default:
					last = line.Number
					written++
				}
			}
			if last != tt.lines || written+reported != tt.lines || (reported > 0) != tt.wantLoss {
				t.Errorf("%s: got %d lines up to number %d, and %d reported as lost; want %+v", name, written, last, reported, tt)
			}
			registry := prometheus.NewRegistry()
			registry.MustRegister(queue.Dropped)
			families, _ := registry.Gather()
			if got := families[0].Metric[0].Counter.GetValue(); got != float64(reported) {
				t.Errorf("%s: the counter is %v, want %d", name, got, reported)
			}
		})
	}
}

func TestStalledLogDoesNotPreventExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logger, queue, c := openLog(t, "info")
		c.delay.Store(int64(stalled))
		start := time.Now()
		logger.Error("Exiting")
		queue.Close()
		if got, want := time.Since(start), 4*time.Second; got > want {
			t.Errorf("the exit took %v, want at most %v", got, want)
		}
	})
}
