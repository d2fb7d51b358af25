package gossip_test

import (
	"testing"

	"tocsin/cluster/gossip"
)

// The name is untrusted, so it must not choose any other part of the DNS name.
func TestSiblingHost(t *testing.T) {
	peers := []string{"ip-10-0-1-5.ec2.internal:9094", "am-main-0.am.monitoring:9094"}
	for name, want := range map[string]string{
		"am-main-12":             "am-main-12.am.monitoring",
		"ip-10-0-1-6":            "",
		"am-other-1":             "",
		"am-main-":               "",
		"am-main-1.evil.example": "",
		"":                       "",
	} {
		if got, _, ok := gossip.SiblingHost(peers, name); got != want || ok != (want != "") {
			t.Errorf("SiblingHost(%q) = %q, %v; want %q", name, got, ok, want)
		}
	}
}
