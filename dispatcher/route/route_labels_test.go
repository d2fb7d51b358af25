package route_test

import (
	"errors"
	htmltemplate "html/template"
	"maps"
	"net/url"
	"strings"
	"testing"
	texttemplate "text/template"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/template"
	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/text/sandbox"
)

func TestRenderLabels(t *testing.T) {
	tmpl, err := template.FromGlobs(nil, func(text *texttemplate.Template, html *htmltemplate.Template) {
		sandbox.New(text, nil).AddFuncs(text, html)
	})
	if err != nil {
		t.Fatal(err)
	}
	tmpl.ExternalURL = &url.URL{}
	tree, err := route.New(&amconfig.Route{
		Receiver: "a.b",
		Labels:   prommodel.LabelSet{"team": "{{ .GroupLabels.team }}", "static": "x"},
		Routes: []*amconfig.Route{{Labels: prommodel.LabelSet{
			"both":        `{{ routeLabels "team" }}/{{ len .Alerts }}`,
			"bad":         "{{ .Nothing.Here }}",
			"round":       `{{ routeLabels "round" }}`,
			"without_end": `{{ range 99999999999 }}{{ end }}`,
		}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	a := alert.FromLabels(alert.NewLabels(map[string]string{"team": "core", "instance": "1"}))
	r := tree.Root().Routes[0]
	got, err := r.RenderLabels(tmpl, alert.NewLabels(map[string]string{"team": "core"}), []*alert.Alert{&a})
	want := map[string]string{"team": "core", "static": "x", "both": "core/1"}
	if !maps.Equal(got, want) {
		t.Errorf("RenderLabels() = %v, want %v", got, want)
	}
	for _, name := range []string{"bad", "round", "without_end"} {
		if err == nil || !strings.Contains(err.Error(), "route label "+name) {
			t.Errorf("error %v does not name %s", err, name)
		}
	}
}

func TestRunawayRouteLabelIsLeftOut(t *testing.T) {
	tmpl, err := template.FromGlobs(nil, func(text *texttemplate.Template, html *htmltemplate.Template) {
		sandbox.New(text, nil).AddFuncs(text, html)
	})
	if err != nil {
		t.Fatal(err)
	}
	tmpl.ExternalURL = &url.URL{}
	for name, text := range map[string]string{
		"output": `{{ range 99 }}{{ printf "%900000s" "" }}{{ end }}`,
		"steps":  `{{ range 99999999999 }}{{ end }}`,
	} {
		tree, err := route.New(&amconfig.Route{Receiver: "r", Labels: prommodel.LabelSet{
			"a": `{{ printf "%4000s" "" }}`, "b": prommodel.LabelValue(text), "c": "{{ 1 }}", "static": "x",
		}})
		if err != nil {
			t.Fatal(err)
		}
		got, err := tree.Root().RenderLabels(tmpl, alert.Labels{}, nil)
		if !errors.Is(err, sandbox.ErrBudget) || len(got) != 3 || got["c"] != "1" || len(got["a"]) != 4000 || got["static"] != "x" {
			t.Errorf("%s: got %d labels and error %v, want ErrBudget and all labels but the expensive one", name, len(got), err)
		}
	}
}
