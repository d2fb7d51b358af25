package app_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// lockedBuffer is a buffer for concurrent writers.
type locked struct {
	mu sync.Mutex
	bytes.Buffer
}

func (l *locked) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Buffer.Write(p)
}

// Secrets that a receiver echoes in its response reach neither the delivery history, nor the log,
// nor a file.
func TestAnswersKeepSecrets(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		http.Error(w, fmt.Sprintf("Cannot POST %s (%s, %s)", r.URL.Path, r.Header.Get("Authorization"), password), http.StatusNotFound)
	}))
	defer srv.Close()
	dir := t.TempDir()
	for name, text := range map[string]string{"url": srv.URL + "/services/T0/B0/hushpath\n", "password": "hushpass\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o := alone(t, fmt.Sprintf("route: {receiver: team, group_wait: 10ms}\nreceivers: [{name: team, webhook_configs: "+
		"[{url_file: %[1]s/url, http_config: {basic_auth: {username: me, password_file: %[1]s/password}}}]}]\n", dir))
	var log locked
	o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	n := open(t, o)
	postOne(t, n, "A")
	var history string
	for late := time.Now().Add(patience); !strings.Contains(history, "Cannot POST"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(late) {
			t.Fatalf("the history has no response: %s", history)
		}
		w := httptest.NewRecorder()
		n.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/tocsin/v1/deliveries", nil))
		history = w.Body.String()
	}
	shut(t, n)
	kept, files := map[string]string{"the history": history, "the log": log.String()}, 0
	err := filepath.WalkDir(o.Settings.DataDir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		kept[path] = string(text)
		files += min(1, bytes.Count(text, []byte("Cannot POST")))
		return err
	})
	if err != nil || files == 0 || !strings.Contains(kept["the log"], "Cannot POST") {
		t.Errorf("%v, the response is in %d files, the log is %s", err, files, kept["the log"])
	}
	for where, text := range kept {
		for _, secret := range []string{"hushpa", "bWU6aHVzaH"} { // me:hush
			if at := strings.Index(text, secret); at >= 0 {
				t.Errorf("%s has a secret: %q", where, text[max(0, at-100):min(len(text), at+50)])
			}
		}
	}
}
