package rollout

import (
	"strings"
	"testing"
	"testing/synctest"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

func TestVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const yaml = "route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url_file: url.txt}]}]\n"
		n := newTestNode(t, firstYAML)
		v := &model.ConfigVersion{YAML: []byte(yaml)}
		voter := config.Options{BaseDir: t.TempDir()}

		reason, err := Vote(t.Context(), voter, new(Candidate), wire.Encode(voteRequest{Version: *v}))
		if err != nil || len(reason) == 0 {
			t.Fatalf("Vote() without url.txt = %q, %v; want an objection", reason, err)
		}
		_, undecodable := Vote(t.Context(), voter, new(Candidate), []byte("garbage"))
		n.objections = []model.Objection{{Node: "b", Reason: reason}, {Node: "c", Err: undecodable}}
		got := n.manager.Objections(t.Context(), v)
		if len(got) != 2 || got[0].Node != "b" || got[0].Problems[0].Line != 2 || !strings.Contains(got[1].Problems[0].Message, "same release") {
			t.Errorf("Objections() = %+v, want the missing file on b and the decoding error on c", got)
		}

		reason, _ = Vote(t.Context(), voter, new(Candidate), wire.Encode(voteRequest{Version: model.ConfigVersion{YAML: []byte(firstYAML), Tocsin: []byte("later_feature: 1")}}))
		n.objections = []model.Objection{{Node: "b", Reason: reason}}
		if got := n.manager.Objections(t.Context(), v); len(got) != 1 || got[0].Problems[0].Message != "unknown key later_feature; upgrade node b first" {
			t.Errorf("Objections() = %+v, want the advice to upgrade b", got)
		}

		if reason, err := Vote(t.Context(), voter, new(Candidate), wire.Encode(voteRequest{Version: model.ConfigVersion{YAML: []byte(firstYAML)}})); reason != nil || err != nil {
			t.Errorf("Vote(valid version) = %q, %v; want no objection", reason, err)
		}
	})
}
