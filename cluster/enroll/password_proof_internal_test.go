package enroll

import (
	"net"
	"testing"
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
