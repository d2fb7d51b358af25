package nodeauth_test

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"tocsin/cluster/nodeauth"
)

func TestRefusalsAreThrottledPerHost(t *testing.T) {
	var log bytes.Buffer
	r := &nodeauth.Refusals{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	for i := range 10 {
		for _, host := range []string{"10.0.0.1", "10.0.0.2"} {
			r.Log("refused", &net.TCPAddr{IP: net.ParseIP(host), Port: 1000 + i}, nodeauth.ErrUnknownKey)
		}
	}
	if got := strings.Count(log.String(), "refused"); got != 2 || r.Count() != 20 || !strings.Contains(log.String(), "next=") {
		t.Errorf("logged %d times, counted %d; want 2 records with a hint and a count of 20:\n%s", got, r.Count(), &log)
	}
}
