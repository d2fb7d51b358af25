package enroll

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// The limit applies even to connections that all completed the key agreement before the first guess
// failed.
func TestParallelGuessesShareTheLimit(t *testing.T) {
	var log bytes.Buffer
	srv := &Server{ca: &CA{}, log: slog.New(slog.NewTextHandler(&log, nil))}
	client, server := connPair(t)
	correctKey := pki.TokenKey{1}
	guess := func(key pki.TokenKey) bool {
		conn := *server
		conn.agreedKey = &correctKey
		app := applicant{conn: &conn, envelope: envelope{Proof: key.Proof(client.localSide, client.binding, nil)}}
		srv.checkPasswords(app)
		cred, proven, _ := srv.countSecrets(app)
		if proven == 0 && cred.key != nil {
			t.Error("after a wrong guess the response credential has a key, want none")
		}
		return proven == 1
	}
	for range 3 * maxGuesses {
		if !guess(correctKey) {
			t.Fatal("correct passwords were rejected, want them not to count against the limit")
		}
	}
	for range 3 * maxGuesses {
		guess(pki.TokenKey{2})
	}
	if n := strings.Count(log.String(), "do not match"); n != maxGuesses {
		t.Errorf("%d guesses were compared, want %d", n, maxGuesses)
	}
	if guess(correctKey) {
		t.Error("a guess beyond the limit was compared")
	}
}

type noAddresses struct{ Peers }

func (noAddresses) Address(model.NodeID) string { return "" }

// A malicious server can test one guess against each proof that it receives, without ever
// responding. The client must therefore limit the proofs that it sends.
func TestProofsOfPasswordsAreLimited(t *testing.T) {
	ca := &CA{
		opts:   Options{Peers: noAddresses{}},
		proofs: func() (active, file *Proof) { return &Proof{Passwords: "summer"}, nil },
	}
	proved := 0
	for range 2 * maxGuesses {
		client, server := connPair(t)
		var peer sync.WaitGroup
		peer.Go(func() {
			if _, err := server.receive(new(request)); err == nil {
				_ = server.send(response{Share: pki.NewPace("winter", server.binding).Share()}, credential{})
			}
		})
		cred, err := NewClient(ca, "", transport.Dialer{}).clientCredential(client, nil)
		_ = server.SetDeadline(time.Unix(1, 0)) // beyond the limit, the peer is not asked
		if peer.Wait(); err != nil {
			t.Fatal(err)
		}
		if cred.key != nil {
			proved++
		}
	}
	if proved != maxGuesses {
		t.Errorf("the peer got %d proofs, want %d", proved, maxGuesses)
	}
}
