package cli_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"tocsin/httpapi/apitypes"
)

func TestApplyReadsEncodings(t *testing.T) {
	const mainFile, template = "route: {receiver: Köln}\nreceivers: [{name: Köln}]\ntemplates: [a.tmpl]\n", "\n{{/* Köln */}}"
	files := map[string]string{"a.yml": mainFile, "a.tmpl": template, "tocsin.yml": "\n\n# Köln\n"}
	apply := func(encode func(name, text string) string) (*fakeNode, result) {
		var pairs []string
		for name, text := range files {
			pairs = append(pairs, name, encode(name, text))
		}
		n := newFakeNode(t, map[string]response{"POST /api/tocsin/v1/config": {body: `{"rev":4}`}})
		return n, n.run("config", "apply", filepath.Join(writeFiles(t, pairs...), "a.yml"))
	}

	n, got := apply(func(_, text string) string {
		wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		return wide
	})
	var sent apitypes.ConfigProposal
	if got.code != 0 || json.Unmarshal([]byte(n.requests[0].body), &sent) != nil {
		t.Fatalf("UTF-16: got %+v, want success", got)
	}
	if sent.YAML != mainFile || sent.Templates[0].Text != template || *sent.Tocsin != files["tocsin.yml"] {
		t.Errorf("UTF-16: sent %s, want %q", n.requests[0].body, files)
	}

	for _, place := range []string{"a.yml:1", "a.tmpl:2", "tocsin.yml:3"} {
		n, got := apply(func(name, text string) string {
			if strings.HasPrefix(place, name) {
				return strings.ReplaceAll(text, "ö", "\xf6")
			}
			return text
		})
		if got.code != 1 || n.writes() > 0 || !strings.Contains(got.err, place+": this line is not UTF-8") {
			t.Errorf("Windows-1252 at %s: got %+v and %d requests, want an error with that place", place, got, n.writes())
		}
	}
}

func TestImportReadsEveryExport(t *testing.T) {
	const export = "\uFEFF" + `[{"matchers":[{"name":"a","value":"b"}],"startsAt":"2090-01-01T00:00:00Z","endsAt":"2090-01-02T00:00:00Z"}]` + "\r\n"
	for input, want := range map[string]int{export: 1, export + export: 2, export + "]": 0, "": 0} {
		n := newFakeNode(t, map[string]response{batchRoute: {body: "{}"}})
		got := run(input, "silence", "import", "--address", n.URL)
		if sent := len(n.lastBatch().Put); sent != want || (got.code == 0) != (want > 0) {
			t.Errorf("%q: got %+v and %d silences, want %d", input, got, sent, want)
		}
	}
}

func TestMatchersInOtherQuotes(t *testing.T) {
	for matcher, want := range map[string]bool{"env!=“prod”": true, "env='prod'": true, `env="prod"`: false} {
		got := newFakeNode(t, map[string]response{"GET /api/v2/silences": {body: "[]"}}).run("silence", "query", matcher)
		if got.code != 0 || strings.Contains(got.err, "straight double quotes") != want {
			t.Errorf("%s: got %+v, want a warning: %v", matcher, got, want)
		}
	}
}

func TestCommentsAddNoLines(t *testing.T) {
	const silence = `{"id":"4cd846ae-efdb-4a8f-a599-f263eb5fd9a0","status":{"state":"active"},"matchers":[{"name":"a","value":"b"}],"comment":"one\ntwo"}`
	n := newFakeNode(t, map[string]response{
		"GET /api/tocsin/v1/config": {body: `{"rev":1,"comment":"one\ntwo","yaml":"route: {}\n"}`},
		"GET /api/v2/silences":      {body: "[" + silence + "]"},

		"DELETE /api/v2/silence/4cd846ae-efdb-4a8f-a599-f263eb5fd9a0": {}, planRoute: {body: "{}"},
	})
	for _, args := range [][]string{{"config", "show"}, {"silence", "expire", "4cd8"}} {
		if got := n.run(args...); got.code != 0 || !strings.Contains(got.out+got.err, "one two") {
			t.Errorf("%v: got %+v, want the comment on one line", args, got)
		}
	}
}
