package config

import (
	"runtime"
	"slices"
	"testing"
	"weak"

	"tocsin/fsm/model"
)

// flawedVersion has an unreachable route, an undefined template, a missing file and an unused receiver.
var flawedVersion = &model.ConfigVersion{YAML: []byte(`
route: {receiver: a, routes: [{receiver: a}, {receiver: a}]}
receivers:
- {name: a, slack_configs: [{api_url_file: /missing, text: '{{ template "none" . }}'}]}
- {name: b}
`)}

func TestExamineAgreesWithLoadAndWarnings(t *testing.T) {
	e := Examine(t.Context(), MainFile, flawedVersion, Options{Purpose: ForStart})
	loaded, err := Load(flawedVersion, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := e.Warnings(), Warnings(MainFile, flawedVersion); len(got) != 2 || !slices.Equal(got, want) {
		t.Errorf("Warnings() = %v, want two: %v", got, want)
	}
	if got, want := e.Config.Defects(), loaded.Defects(); len(got) != 2 || !slices.Equal(got, want) {
		t.Errorf("Defects() = %v, want two: %v", got, want)
	}
}

func TestConfigKeepsNoParseTree(t *testing.T) {
	e := Examine(t.Context(), MainFile, flawedVersion, Options{Purpose: ForStart})
	root := weak.Make(e.checker.walker.doc.root)
	e.checker = nil
	runtime.GC()
	if root.Value() != nil {
		t.Error("the compiled configuration keeps its parse tree in memory")
	}
	runtime.KeepAlive(e.Config)
}
