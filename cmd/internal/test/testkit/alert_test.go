package testkit

import "testing"

func TestFingerprint(t *testing.T) {
	// Alertmanager 0.25 shows this fingerprint for these labels.
	const want = "b815b7769adcd53a"
	if got := Fingerprint(map[string]string{"alertname": "x", "instance": "a"}); got != want {
		t.Errorf("Fingerprint() = %s, want %s", got, want)
	}
}
