package enrol

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"tocsin/cluster/pki"
)

// Connections that all got a key before the first one failed still share the limit.
func TestParallelGuessesShareTheLimit(t *testing.T) {
	var log bytes.Buffer
	d := &door{&CA{opts: Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}}}
	asks, answers := enrolPair(t)
	right := pki.TokenKey{1}
	guess := func(key pki.TokenKey) bool {
		conn := *answers
		conn.agreed = &right
		from := newcomer{conn: &conn, sealed: sealed{Proof: key.Proof(asks.own, asks.binding, nil)}}
		d.checkPasswords(from)
		by, known, _ := d.compare(from)
		if known == 0 && by.key != nil {
			t.Error("the response would let a wrong guess be tested")
		}
		return known == 1
	}
	for range 3 * maxGuesses {
		if !guess(right) {
			t.Fatal("right passwords use up guesses")
		}
	}
	for range 3 * maxGuesses {
		guess(pki.TokenKey{2})
	}
	if n := strings.Count(log.String(), "do not match"); n != maxGuesses {
		t.Errorf("%d guesses were compared, want %d", n, maxGuesses)
	}
	if guess(right) {
		t.Error("a guess beyond the limit was compared")
	}
}
