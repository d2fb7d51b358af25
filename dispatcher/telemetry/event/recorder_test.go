package event_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/eventrecorder"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/telemetry/event"
	"tocsin/fsm/model"
)

func newAlert() *alert.Alert {
	return &alert.Alert{Labels: alert.NewLabels(map[string]string{"alertname": "Down"}), GeneratorURL: ""}
}

// A nil Recorder writes nothing and allocates nothing.
func TestNilRecorder(t *testing.T) {
	var r *event.Recorder
	a, s, g := newAlert(), &model.Silence{ID: "x"}, event.Group{Key: "k"}
	n := testing.AllocsPerRun(100, func() {
		r.Created(a)
		r.Grouped(g, a)
		r.Resolved(g, a)
		r.Silenced([]string{"x"}, a)
		r.Inhibited(7, a)
		r.SilenceSet(s, true)
		r.SilenceEnded("x")
		r.Started("1", "")
		r.Stopped()
	})
	if n > 0 {
		t.Errorf("%v allocations, want 0", n)
	}
	r.Apply(eventrecorder.Config{})
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}

// An unreachable output is logged by name, because its URL may be a secret.
func TestAddressIsNotLogged(t *testing.T) {
	var log bytes.Buffer // written until Close returns
	r := event.NewRecorder(event.RecorderOptions{Instance: "n1", Logger: slog.New(slog.NewTextHandler(&log, nil))})
	address, err := url.Parse(`http://hush@127.0.0.1:1/x:hush/hush?token="hush`)
	if err != nil {
		t.Fatal(err)
	}
	r.Apply(eventrecorder.Config{WebhookOutputs: []eventrecorder.WebhookOutputConfig{{Name: "1", URL: &common.SecretURL{URL: address}, HTTPConfig: &commoncfg.HTTPClientConfig{}, MaxRetries: 1}}})
	r.Created(newAlert())
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(log.String(), "hush") || !strings.Contains(log.String(), "output=webhook:1") {
		t.Errorf("log = %s, want the output's name but not its URL", log.String())
	}
}

// A file output is relative to the configuration's directory, and stops when it is removed from the
// configuration.
func TestFileOutput(t *testing.T) {
	dir := t.TempDir()
	silence := &model.Silence{ID: "s1", CreatedBy: "ann", MatcherSets: [][]model.Matcher{{{Type: model.MatchNotRegexp, Name: "a", Value: "b.*"}}}}
	r := event.NewRecorder(event.RecorderOptions{
		Instance: "n1", Dir: dir, Logger: slog.New(slog.DiscardHandler),
		Silence: func(id string) (*model.Silence, bool) { return silence, id == silence.ID },
	})
	c := eventrecorder.Config{FileOutputs: []eventrecorder.FileOutputConfig{{Name: "1", Path: "events.jsonl"}}}
	if event.CountOutputs(c) != 1 || event.CountOutputs(eventrecorder.Config{}) != 0 {
		t.Error("CountOutputs must return 1 for one output and 0 for none")
	}
	r.Apply(c)
	r.Silenced([]string{"s1", "gone"}, newAlert())
	r.SilenceEnded("s1")
	r.SilenceEnded("gone")
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if c.FileOutputs[0].Path != "events.jsonl" {
		t.Error("Apply modified the caller's configuration")
	}
	text, err := os.ReadFile(filepath.Join(dir, "events.jsonl"))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if err != nil || len(lines) != 3 {
		t.Fatalf("got %q (%v), want three events", text, err)
	}
	for i, want := range []string{`a!~\"b.*\"`, `"gone"`, `silenceUpdated`} {
		if !strings.Contains(lines[i], want) || !strings.Contains(lines[i], `"n1"`) {
			t.Errorf("event %d is %s, want %s in it", i, lines[i], want)
		}
	}
}

// infoOnly discards warnings.
type infoOnly struct{ slog.Handler }

func (infoOnly) Enabled(_ context.Context, level slog.Level) bool { return level == slog.LevelInfo }

// I31: while the goroutine that writes events is blocked, Apply returns, and the last configuration takes
// effect afterwards. That goroutine is blocked in its log here, because a blocked file stops virtual time.
func TestApplyWhileBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		r := event.NewRecorder(event.RecorderOptions{Logger: slog.New(infoOnly{slog.NewTextHandler(writer, nil)})})
		var c eventrecorder.Config
		for _, name := range []string{"a", "b", "c", "d"} {
			c.StdoutOutputs = append(c.StdoutOutputs, eventrecorder.StdoutOutputConfig{Name: name})
			r.Apply(c)
		}
		go func() {
			synctest.Wait()
			r.Close()
			writer.Close()
		}()
		if log, _ := io.ReadAll(reader); !bytes.HasSuffix(log, []byte("outputs=4\n")) {
			t.Errorf("log = %s, want it to end with a reload of four outputs", log)
		}
	})
}
