package enroll

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// Many addresses give an attacker only a bounded number of guesses.
func TestGuessesFromManyHosts(t *testing.T) {
	var g guessLimit
	taken := 0
	for range 2 * maxGuesses {
		for host := range 200 {
			if _, ok := g.take(&net.TCPAddr{IP: net.IPv4(10, 0, 0, byte(host))}); ok {
				taken++
			}
		}
	}
	if want := (maxGuessingHosts + 1) * maxGuesses; taken != want {
		t.Errorf("200 hosts got %d guesses, want %d", taken, want)
	}
}

func TestGuessLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g guessLimit
		port := 0
		from := func(host byte) net.Addr { port++; return &net.TCPAddr{IP: net.IPv4(10, 0, 0, host), Port: port} }
		expectGuesses := func(when string, host byte, want int) {
			t.Helper()
			for i := range want + 1 {
				available := g.isAvailable(from(host))
				if _, ok := g.take(from(host)); ok != (i < want) || available != ok {
					t.Fatalf("%s: guess %d: isAvailable = %t, take = %t; want %d guesses", when, i+1, available, ok, want)
				}
			}
		}
		for range 3 * maxGuesses {
			refund, ok := g.take(from(1))
			if !ok {
				t.Fatal("refunded guesses count against the limit")
			}
			refund()
		}
		expectGuesses("at first", 1, maxGuesses)
		expectGuesses("another host", 2, maxGuesses)
		time.Sleep(guessInterval)
		expectGuesses("after one interval", 1, 1)
		time.Sleep(time.Hour)
		expectGuesses("after an hour", 1, maxGuesses)
	})
}
