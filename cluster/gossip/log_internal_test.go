package gossip

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogNamesWhyGossipIsUnreadable(t *testing.T) {
	const wrongKey = "Decrypt packet failed: no installed keys could decrypt the message from=10.0.0.2:9094"
	for name, c := range map[string]struct {
		line     string
		interval time.Duration
		want     string
	}{
		"another key":          {wrongKey, 20 * time.Second, "uses an unknown key"},
		"unrelated failures":   {wrongKey, time.Hour, ""},
		"Alertmanager, by UDP": {"Decrypt packet failed: unsupported encryption version 12 from=10.0.0.2:9094", 20 * time.Second, "Refused unencrypted"},
		"Alertmanager, by TCP": {"failed to receive: remote state is not encrypted from=10.0.0.2:41000", 20 * time.Second, "Refused unencrypted"},
		"this node's request":  {"failed to join 10.0.0.2:9094: no installed keys could decrypt the message", 20 * time.Second, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			w := &logWriter{logger: slog.New(slog.NewTextHandler(&log, nil)), hasSharedKey: func() bool { return true }}
			for range 3 {
				fmt.Fprintln(w, "[ERR] memberlist: "+c.line)
				time.Sleep(c.interval)
			}
			if got := log.String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("%s: logged %q, want %q", name, got, c.want)
			}
		})
	}
}
