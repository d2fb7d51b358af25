package ui_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"regexp"
	"testing"
	"time"
)

func TestCompressedResponsesAreWhole(t *testing.T) {
	n := newNode()
	n.add("Down severity=critical", "Nobody can pay", time.Minute)
	h := n.handler(t)
	token := regexp.MustCompile(`name="once" value="\w+"`)
	for _, target := range []string{"/", "/silence-new", "/group?id=missing", "/app.js"} {
		plain, packed := get(h, target), get(h, target, "Accept-Encoding", "br, gzip")
		if got := [2]string{plain.Header().Get("Content-Encoding"), packed.Header().Get("Content-Encoding")}; got != [2]string{"", "gzip"} {
			t.Fatalf("%s: the encodings are %q, want none and gzip", target, got)
		}
		if packed.Code != plain.Code || packed.Header().Get("Vary") != "Accept-Encoding" {
			t.Errorf("%s: got %d with Vary %q, want %d with Accept-Encoding", target, packed.Code, packed.Header().Get("Vary"), plain.Code)
		}
		r, err := gzip.NewReader(packed.Body)
		if err != nil {
			t.Fatalf("%s: %v", target, err)
		}
		body, err := io.ReadAll(r)
		if err != nil || token.ReplaceAllString(string(body), "") != token.ReplaceAllString(plain.Body.String(), "") {
			t.Errorf("%s: unpacked %d bytes (error %v), want the %d of the plain response", target, len(body), err, plain.Body.Len())
		}
	}
	w := get(h, "/", "Accept-Encoding", "gzip", "If-None-Match", get(h, "/").Header().Get("ETag"))
	if w.Code != http.StatusNotModified || w.Body.Len() > 0 {
		t.Errorf("a poll got %d with %d bytes, want 304 with none", w.Code, w.Body.Len())
	}
}
