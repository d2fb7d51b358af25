package cli_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestNoQuorumNamesWhatToStart: whoever wants to silence a page at night is told which
// machine to go to.
func TestNoQuorumNamesWhatToStart(t *testing.T) {
	for alive, want := range map[string]string{
		"1":    "start 2 of these nodes: node2, node3, node4, node5; `tocsin help failures`",
		"12":   "start node3 or node4 or node5; `tocsin help failures`",
		"123":  "see what is missing with `tocsin status`",
		"1234": "see what is missing with `tocsin status`",
	} {
		var peers []string
		for _, i := range "12345" {
			peers = append(peers, fmt.Sprintf(`{"id":"n%c","name":"node%c","voter":true,"alive":%t}`, i, i, strings.ContainsRune(alive, i)))
		}
		n := newNode(t, map[string]answer{
			"POST /api/v2/silences":         {code: 503, body: `"no quorum: the cluster has no leader"`},
			"GET /api/tocsin/v1/raft/peers": {body: `{"peers":[` + strings.Join(peers, ",") + `]}`},
		})
		if got := n.run("silence", "add", "DiskFull", "-c", "x"); got.code != 1 || !strings.Contains(got.err, "no quorum: the cluster has no leader: "+want) {
			t.Errorf("alive %s: %+v, want %q", alive, got, want)
		}
	}
}
