package formats_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"tocsin/cluster/nodeauth"
	"tocsin/fsm/model"
)

// earlierRecordTypes describes the bodies that only earlier builds wrote. Today's code ignores such a
// record, or those of its fields that the entry in recordTypes lacks.
var earlierRecordTypes = []recordType{
	{model.RecordPKI, "authorities", reflect.TypeFor[earlierAuthorities](), false},
	{model.RecordPKI, "gossip", reflect.TypeFor[earlierRing](), false},
	{model.RecordJoinToken, "sample", reflect.TypeFor[earlierAdmission](), false},
	{model.RecordAutopilot, "settings", reflect.TypeFor[earlierAutopilot](), false},
	{model.RecordPolicy, "join", reflect.TypeFor[earlierJoinPolicy](), false},
	{model.RecordPolicy, "line", reflect.TypeFor[earlierIncarnation](), false},
}

type earlierRing struct {
	Items []struct {
		ID     string `json:"id"`
		Public []byte `json:"public"`
		Secret []byte `json:"secret"`
		Added  int64  `json:"added"`
	} `json:"items"`
	Using string `json:"using"`
}

// Ring is earlierRing under the name that state.txt has for it.
type Ring = earlierRing

type earlierAuthorities struct {
	Ring
	RenewBefore time.Time `json:"fresh"`
}

type earlierAdmission struct {
	Key     []byte         `json:"key"`
	Created time.Time      `json:"created"`
	Expires time.Time      `json:"expires"`
	Uses    int            `json:"uses"`
	Used    []nodeauth.Use `json:"used"`
	By      string         `json:"by"`
	CA      string         `json:"authority"`
}

type earlierAutopilot struct {
	Cleanup          bool  `json:"cleanup_dead_servers"`
	DeadAfterSeconds int64 `json:"dead_after_seconds"`
	MinQuorum        int   `json:"min_quorum"`
}

type earlierJoinPolicy struct {
	Require   string    `json:"require"`
	OpenUntil time.Time `json:"open_until"`
	ClosedIn  uint64    `json:"closed_in"`
	Admitted  []struct {
		Address string    `json:"address"`
		Until   time.Time `json:"until"`
		By      string    `json:"by"`
		Node    string    `json:"node"`
	} `json:"admitted"`
	Unproven []struct {
		Node    string    `json:"node"`
		Name    string    `json:"name"`
		Address string    `json:"address"`
		At      time.Time `json:"at"`
	} `json:"unproven"`
}

type earlierIncarnation struct {
	Text       string   `json:"line"`
	Node       string   `json:"node"`
	Name       string   `json:"name"`
	Backup     bool     `json:"backup"`
	Automatic  bool     `json:"automatic"`
	LeftBehind []string `json:"left"`
}

// checkKeptFields checks that each field in the JSON text today has the same value in earlier.
func checkKeptFields(t *testing.T, today, earlier []byte) {
	t.Helper()
	var part, whole any
	check(t, json.Unmarshal(today, &part))
	check(t, json.Unmarshal(earlier, &whole))
	if !isPartOf(part, whole) {
		t.Errorf("the record %s is now read as %s", earlier, today)
	}
}

// isPartOf reports whether two decoded JSON values are equal, apart from keys that only whole has.
func isPartOf(part, whole any) bool {
	switch part := part.(type) {
	case map[string]any:
		object, ok := whole.(map[string]any)
		for key, value := range part {
			ok = ok && isPartOf(value, object[key])
		}
		return ok
	case []any:
		list, ok := whole.([]any)
		return ok && slices.EqualFunc(part, list, isPartOf)
	default:
		return part == whole
	}
}
