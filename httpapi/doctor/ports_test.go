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
		lost []string // links as "FROM TO"; a trailing ! also blocks TCP
		want []string // substrings of the fix that a reports for b
		not  []string
	}{
		"one way":                     {[]string{"ab"}, []string{"machine of b", onB}, []string{onA}},
		"both ways, nobody else":      {[]string{"ab", "ba"}, []string{"both machines", onB, onA}, nil},
		"a drops all":                 {[]string{"ab", "ba", "ac", "ca"}, []string{"machine of a itself", onA}, []string{onB}},
		"b drops all":                 {[]string{"ab", "ba", "bc", "cb"}, []string{"machine of b", onB}, []string{onA}},
		"all drop all":                {[]string{"ab", "ba", "bc", "cb", "ac", "ca"}, []string{"both machines", onB, onA}, nil},
		"and back on no port":         {[]string{"ab", "ba!"}, []string{"both machines", onB, onA}, nil},
		"a drops what is not its own": {[]string{"ab", "ba", "ac"}, []string{"machine of a itself", onA}, []string{onB}},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := healthyNodes()
			for _, way := range c.lost {
				for _, n := range nodes {
					for i := range n.Peers {
						if p := &n.Peers[i]; string(n.Node.ID) == way[:1] && p.ID == way[1:2] {
							p.GossipUDP = "no answer to a ping"
							if way[2:] == "!" {
								p.GossipTCP, p.RaftTCP = "timed out", "timed out"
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
						t.Errorf("%q is not in %q", want, got.Fix)
					}
				}
				for _, not := range c.not {
					if strings.Contains(got.Fix, not) {
						t.Errorf("%q is in %q", not, got.Fix)
					}
				}
				return
			}
			t.Error("the lost ping is not reported")
		})
	}
	// Without the facts of b, either machine may be the cause.
	nodes := healthyNodes()
	nodes[0].Peers[0].GossipUDP = "no answer to a ping"
	for _, got := range doctor.Diagnose(responses(nodes[:1])) {
		if strings.Contains(got.Finding, "9094/udp") && !strings.Contains(got.Fix, "both machines") {
			t.Errorf("without the facts of b: %q", got.Fix)
		}
	}
}
