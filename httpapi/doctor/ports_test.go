package doctor_test

import (
	"strings"
	"testing"

	"tocsin/httpapi/doctor"
)

// One lost ping does not prove that the peer's machine dropped it.
func TestUDPLossIsAttributed(t *testing.T) {
	const onB, onA = "from 10.0.0.1 to any port 9094", "from 10.0.0.2 to any port 9094"
	for name, c := range map[string]struct {
		lost    []string // links on which UDP is lost: "ab" is from a to b; a trailing ! also blocks TCP
		want    []string // substrings of the fix that node a reports for node b
		notWant []string
	}{
		"lost from a to b only":          {[]string{"ab"}, []string{"machine of b", onB}, []string{onA}},
		"lost in both directions":        {[]string{"ab", "ba"}, []string{"both machines", onB, onA}, nil},
		"all links of a are lost":        {[]string{"ab", "ba", "ac", "ca"}, []string{"machine of a itself", onA}, []string{onB}},
		"all links of b are lost":        {[]string{"ab", "ba", "bc", "cb"}, []string{"machine of b", onB}, []string{onA}},
		"all links are lost":             {[]string{"ab", "ba", "bc", "cb", "ac", "ca"}, []string{"both machines", onB, onA}, nil},
		"TCP from b to a is blocked too": {[]string{"ab", "ba!"}, []string{"both machines", onB, onA}, nil},
		"a reaches neither b nor c":      {[]string{"ab", "ba", "ac"}, []string{"machine of a itself", onA}, []string{onB}},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := healthyNodes()
			for _, link := range c.lost {
				for _, n := range nodes {
					for i := range n.Peers {
						if p := &n.Peers[i]; string(n.Node.ID) == link[:1] && p.ID == link[1:2] {
							p.UDP = "no answer to a ping"
							if link[2:] == "!" {
								p.TCP = "timed out"
							}
						}
					}
				}
			}
			for _, got := range doctor.Diagnose(responses(nodes)) {
				if got.Node != "a" || !strings.Contains(got.Finding, "10.0.0.2:9094/udp") {
					continue
				}
				for _, want := range c.want {
					if !strings.Contains(got.Fix, want) {
						t.Errorf("want %q in the fix %q", want, got.Fix)
					}
				}
				for _, notWant := range c.notWant {
					if strings.Contains(got.Fix, notWant) {
						t.Errorf("unexpected %q in the fix %q", notWant, got.Fix)
					}
				}
				return
			}
			t.Error("the lost ping is not reported")
		})
	}
	// Without the facts of b, either machine may be the cause.
	nodes := healthyNodes()
	nodes[0].Peers[0].UDP = "no answer to a ping"
	for _, got := range doctor.Diagnose(responses(nodes[:1])) {
		if strings.Contains(got.Finding, "9094/udp") && !strings.Contains(got.Fix, "both machines") {
			t.Errorf("without the facts of b: fix = %q, want it to name both machines", got.Fix)
		}
	}
}
