package app

import (
	"os"
	"strings"
	"testing"
)

func TestExternalURL(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ rawURL, listen, want string }{
		{"", "127.0.0.1:9093", "http://" + host + ":9093"},
		{"", "[::]:9093", "http://" + host + ":9093"},
		{"", "", "http://" + host},
		{"https://alerts.example.com", ":9093", "https://alerts.example.com"},
		{"https://example.com/alerts/", ":9093", "https://example.com/alerts"},
		{"https://example.com//a/b//", ":9093", "https://example.com/a/b"},
	} {
		got, err := externalURL(c.rawURL, c.listen)
		if err != nil || got.String() != c.want {
			t.Errorf("externalURL(%q, %q) = %v, %v, want %s", c.rawURL, c.listen, got, err, c.want)
		}
	}
	for _, bad := range []string{"ftp://example.com", "example.com", "http://[", ":"} {
		if got, err := externalURL(bad, ":9093"); err == nil || !strings.Contains(err.Error(), "--web.external-url") {
			t.Errorf("externalURL(%q) = %v, %v; want an error that names the flag", bad, got, err)
		}
	}
}
