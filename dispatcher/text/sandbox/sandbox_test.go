package sandbox

import (
	"context"
	"errors"
	"fmt"
	htmltemplate "html/template"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	texttemplate "text/template"
	"time"

	"github.com/prometheus/alertmanager/template"
)

func newSet(t testing.TB) (set *template.Template, s *Sandbox) {
	t.Helper()
	set, err := template.FromGlobs(nil, func(text *texttemplate.Template, html *htmltemplate.Template) {
		s = New(text, nil)
		s.AddFuncs(text, html)
	})
	if err != nil {
		t.Fatal(err)
	}
	return set, s
}

func newData(alerts int) *template.Data {
	d := &template.Data{
		Receiver: "db/r", Status: "firing", ExternalURL: "http://x",
		GroupLabels: template.KV{"alertname": "A"}, CommonLabels: template.KV{"alertname": "A", "job": "<j>", "Join": "j"},
		RouteLabels: template.KV{"raw": "{{ 1 }}"},
	}
	template.MarkRouteLabelsRendered(d)
	for i := range alerts {
		d.Alerts = append(d.Alerts, template.Alert{
			Status: "firing", StartsAt: time.Unix(1e9, 0).UTC(), Annotations: template.KV{"summary": "a & b"},
			Labels: template.KV{"alertname": "A", "job": "<j>", "instance": fmt.Sprintf("host%d:9100", i)},
		})
	}
	return d
}

func TestOutputIsAlertmanagers(t *testing.T) {
	set, _ := newSet(t)
	for _, text := range []string{
		`{{ template "email.default.html" . }}`,
		`{{ template "slack.default.title" . }} {{ template "opsgenie.default.description" . }} {{ .Alerts.Firing | toJson }}`,
		`{{ .CommonLabels.Values.Join "," }} {{ "-" | (.CommonLabels.Remove .GroupLabels.Names).Names.Join }} {{ .CommonLabels.Join }}`,
		`{{ with .GroupLabels.Names }}{{ .Join "," }}{{ $n := . }}{{ $n.Join "+" }}{{ end }} {{ len .Alerts.Resolved }} {{ .CommonLabels.Names }}`,
		`{{ $l := list }}{{ range $i, $a := .Alerts }}{{ if eq $i 1 }}{{ continue }}{{ end }}{{ $l = append $l $a.Labels.instance }}{{ end }}{{ join "," $l }}`,
		`{{ define "n" }}{{ if . }}{{ slice . 0 1 }}.{{ template "n" (slice . 1) }}{{ end }}{{ end }}{{ template "n" "abc" }}`,
		`{{ define "__subject" }}{{ end }}{{ define "__alertmanager" }}mine{{ end }}{{ template "__subject" . }}{{ template "__alertmanager" }}`,
		`{{ range .Alerts }}{{ (dict "a" . "root" $).a.StartsAt.Format "15:04" }} {{ .Labels.instance | reReplaceAll "(.*):.*" "$1" }}{{ else }}none{{ end }}`,
		`<a href="/?q={{ .CommonLabels.job | urlquery }}" onclick="f({{ .GroupLabels.Names }})">{{ printf "%-8s|%*d|100%%" .Status 3 1 }}{{ .CommonLabels.job | safeHtml }}</a>`,
		`{{ $d := dict "n" nil "i" 1 }}{{ eq $d.n nil }} {{ eq $d.none $d.n }} {{ $d.i | lt 0 }} {{ ne .CommonLabels.none "" }} {{ "job" | index .CommonLabels }}`,
		`{{ range $k, $v := .CommonLabels }}{{ $k }}{{ eq $v $.Status "A" }}{{ end }}{{ range (dict).none }}x{{ else }}y{{ end }}{{ range 2 }}{{ . }}{{ end }}`,
		`{{ routeLabels "raw" }} {{ .CommonLabels.none }} {{ print nil }} {{ match "^f" .Status }} {{ .Status | title | js }}`,
	} {
		for _, execute := range []func(string, any) (string, error){set.ExecuteTextString, set.ExecuteHTMLString} {
			want, err := execute(text, newData(3))
			if err != nil {
				t.Fatal(err)
			}
			for range 2 { // the second run reuses the program
				if got, err := execute(wrapText(text), newData(3)); got != want || err != nil {
					t.Errorf("%s\nwrites %q, %v\nwant   %q", text, got, err, want)
				}
			}
		}
	}
}

func TestBudgetGrowsWithTheMessage(t *testing.T) {
	set, _ := newSet(t)
	synctest.Test(t, func(t *testing.T) {
		for _, text := range []string{`{{ template "email.default.html" . }}`, `{{ .Alerts.Firing | toJson }}`} {
			data := newData(3000)
			if _, err := set.ExecuteHTMLString(wrapText(text), data); err != nil {
				t.Errorf("%s: %v", text, err)
			}
		}
	})
}

func TestRunawayTemplatesFail(t *testing.T) {
	const big = `{{ $big := printf "%99999s" "" }}`
	nested := func(open string, n int, body string) string {
		return strings.Repeat(open, n) + body + strings.Repeat("{{ end }}", n)
	}
	for name, text := range map[string]string{
		"silent loop":      `{{ range 99999999999 }}{{ end }}`,
		"continue":         `{{ range 99999999999 }}{{ continue }}{{ end }}`,
		"writing loop":     big + `{{ range 9999 }}{{ $big }}{{ end }}`,
		"recursion":        `{{ template "" }}`,
		"deep recursion":   nested("{{ if 1 }}", 500, `{{ template "" }}`),
		"branching calls":  `{{ define "a" }}{{ if . }}{{ template "a" slice . 1 }}{{ template "a" slice . 1 }}{{ end }}{{ end }}{{ template "a" printf "%60s" "" }}`,
		"doubling string":  `{{ $a := "x" }}{{ range 99 }}{{ $a = print $a $a }}{{ end }}`,
		"repeated escapes": `{{ .Status` + strings.Repeat(" | toJson", 60) + ` }}`,
		"wide verb":        `{{ printf "%9999999s" "" }}`,
		"replacement":      big + `{{ reReplaceAll "" $big $big }}`,
		"aliases":          `{{ "[&a" }} {{ printf "%099999d" 1 }}x` + strings.Repeat(",*a", 9999) + "]",
		"aliases, suffix":  `{{ "[&a" }} {{ printf "%099999d" 1 }}x` + strings.Repeat(",*a", 9999) + "]\n---\n@",
		"aliases, UTF-16":  `{{ "\xff\xfe[\x00&\x00a\x00 \x00x\x00,\x00*\x00a\x00]\x00" }}`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // the clock does not advance, so another limit must apply
				_, s := newSet(t)
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				if _, err := s.Render(callTemplate(valueFunc, text), false, newData(1), nil); !errors.Is(err, ErrBudget) {
					t.Errorf("error is %v, want ErrBudget", err)
				}
				runtime.ReadMemStats(&after)
				if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 200<<20 {
					t.Errorf("allocated %d bytes, want at most 200 MiB", allocated)
				}
			})
		})
	}
	set, _ := newSet(t)
	const cycle = `{{ $a := append (list 1 2) 3 }}{{ append $a (append $a 0) }}`
	if got, err := set.ExecuteTextString(wrapText(cycle), newData(1)); got != "[1 2 3 [1 2 3 0]]" {
		t.Errorf("appending a list to itself gives %q, %v; want a list without a cycle", got, err)
	}
	for _, function := range []string{stepFunc + " -1", textFunc + ` "" .`} {
		if _, err := set.ExecuteTextString(wrapText(" {{ "+function+" }}"), newData(1)); err == nil {
			t.Errorf("a template can call %s", function)
		}
	}
}

func TestCheckEndsWithItsContext(t *testing.T) {
	_, s := newSet(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Check(ctx, `{{ range 99999999999 }}{{ end }}`, newData(1)); !errors.Is(err, context.Canceled) {
		t.Errorf("Check() = %v, want context.Canceled", err)
	}
}

func TestWrapAll(t *testing.T) {
	type conf struct {
		Text, Skipped string
		Payload       any
		More          []*conf
	}
	const text = "{{ 1 }}"
	build := func(text, key, value, aliases string) *conf {
		return &conf{Skipped: "{{ 1 }}", More: []*conf{{Text: text, Payload: map[string]any{key: []any{value, aliases, 1}}}}}
	}
	original := build(text, text, text, "[&a x, *a]")
	got := WrapAll(original, func(f reflect.StructField) Use { return map[string]Use{"Skipped": Literal}[f.Name] })
	if want := build(wrapText(text), wrapText(text), callTemplate(valueFunc, text), callTemplate(valueFunc, "[&a x, *a]")); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got.More[0], want.More[0])
	}
	if !reflect.DeepEqual(original, build(text, text, text, "[&a x, *a]")) {
		t.Error("WrapAll modified its argument")
	}
}
