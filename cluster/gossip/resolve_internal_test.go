package gossip

import "testing"

// The name is untrusted, so it must not choose any other part of the DNS name.
func TestSiblingHost(t *testing.T) {
	peers := []string{"10.0.0.1:9094", "am-main-0.am.monitoring:9094"}
	for name, want := range map[string]string{
		"am-main-12":             "am-main-12.am.monitoring",
		"am-other-1":             "",
		"am-main-":               "",
		"am-main-1.evil.example": "",
		"":                       "",
	} {
		if got, _, ok := siblingHost(peers, name); got != want || ok != (want != "") {
			t.Errorf("siblingHost(%q) = %q, %v; want %q", name, got, ok, want)
		}
	}
}
