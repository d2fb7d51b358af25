package route_test

import (
	"maps"
	"testing"

	"tocsin/dispatcher/route"
)

func TestKnownLabels(t *testing.T) {
	for key, want := range map[string]map[string]string{
		`{}/{a=~"x",b!="y",c!~"z",d="",team="db"}/{e="1,f=\"2\""}:{alertname="A"}#2`: {"team": "db", "e": `1,f="2"`, "alertname": "A"},
		`{}/{"a name"="x",b="y"}:{}`: {"b": "y"},
		`{}/{a="x"}:{a="y"} via "r"`: {"a": "y"},
		`malformed`:                  nil,
	} {
		if got := route.KnownLabels(key); !maps.Equal(got, want) {
			t.Errorf("KnownLabels(%s) = %v, want %v", key, got, want)
		}
	}
}
