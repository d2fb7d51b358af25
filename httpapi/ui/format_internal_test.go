package ui

import "testing"

func TestMarkCodeKeepsFlagsInOnePiece(t *testing.T) {
	const want = `<span class="flag">--cluster.peer</span> is &lt;un-set&gt;: <code>status <span class="flag">-o</span> json</code>`
	if got := markCode("--cluster.peer is <un-set>: `status -o json`"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
