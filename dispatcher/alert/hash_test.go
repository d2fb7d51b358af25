package alert_test

import (
	"testing"

	"tocsin/dispatcher/alert"
)

// Ledgers, acknowledgements and peers rely on the hash being the same in every release.
func TestHashIsStable(t *testing.T) {
	if got := alert.NewLabels(map[string]string{"alertname": "A"}).Hash(); got != 0xfec7ded29d30d732 {
		t.Errorf("Hash() = %#x, want the value that earlier releases computed", got)
	}
}

// The value of the label zz was computed by running xxhash backwards, so that both label sets
// collide.
func TestCraftedAlertDoesNotDisplaceAnother(t *testing.T) {
	victim := alert.NewLabels(map[string]string{"alertname": "ShopDown", "severity": "critical", "team": "web"})
	crafted := alert.NewLabels(map[string]string{"alertname": "Harmless", "team": "db", "zz": "144757xxxxqW0bHzPJ"})
	if victim.ImportedHash() != crafted.ImportedHash() {
		t.Fatal("the labels do not collide in xxhash")
	}
	s := alert.NewStore(alert.Options{})
	if res := s.Put(base, []alert.Alert{alert.FromLabels(crafted), alert.FromLabels(victim)}); s.Len() != 2 {
		t.Errorf("the store has %d alerts, want 2; Put() = %+v", s.Len(), res)
	}
}
