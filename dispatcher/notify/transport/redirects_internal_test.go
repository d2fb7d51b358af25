package transport

import (
	"net/url"
	"testing"
)

func TestUnencryptedMessageMayMoveOnItsHost(t *testing.T) {
	from := &url.URL{Scheme: "http", Host: "a.example"}
	for _, scheme := range []string{"http", "https"} {
		if to := (&url.URL{Scheme: scheme, Host: from.Host}); !keepsSecrets(from, to) {
			t.Errorf("keepsSecrets(%s, %s) = false, want true", from, to)
		}
	}
}
