package doctor

import "fmt"

// BroadSilence is an active silence that mutes nearly everything.
type BroadSilence struct {
	ID       string `json:"id"`
	Matchers string `json:"matchers"`
	// Matched is how many of the Total firing alerts it mutes.
	Matched int `json:"matched"`
	Total   int `json:"total"`
}

// checkSilences reports each broad silence once, however many nodes have it.
func checkSilences(rep *report, nodes []*Facts) {
	reported := map[string]bool{}
	for _, n := range nodes {
		for _, s := range n.BroadSilences {
			if reported[s.ID] {
				continue
			}
			reported[s.ID] = true
			rep.warn(CheckSilences, "", fmt.Sprintf("the silence %s mutes nearly everything (%d of %d firing alerts)",
				s.Matchers, s.Matched, s.Total),
				"unless that is intended, run `tocsin silence expire "+s.ID+"`")
		}
	}
}
