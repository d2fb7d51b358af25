package ui_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher/alert"
)

func TestAlertShowsEveryAnnotation(t *testing.T) {
	values := []string{
		`<img src=x onerror="throw 1">`, `</p></dd><iframe>`, "javascript:alert(1)", `see https://x.test/"onclick="y`,
		"{{.}} &amp;", "one\r\n\n  two", strings.Repeat("é", 20_000) + "end", "https://x.test/" + strings.Repeat("y", 3000),
	}
	annotations := map[string]string{"summary": strings.Repeat("long ", 200) + "end", "__value__": "7", "<img>": "name"}
	for i := range 40 {
		annotations[rand.Text()] = values[i%len(values)]
	}
	n := newNode()
	n.add("DiskFull", "", time.Minute).Alert.Annotations = alert.NewAnnotations(annotations)
	p := n.page(t, "/"+groupLink.FindString(n.page(t, "/").body))
	for name, value := range annotations {
		p.expectText("annotations", name+" ", strings.Join(strings.Fields(value), " "))
	}
	for _, markup := range []string{"<img", "<iframe", `href="javascript`, `"onclick`} {
		if strings.Contains(p.body, markup) {
			t.Errorf("the page contains %s, want it escaped", markup)
		}
	}
}

func TestAnnotationsOfALargeMixedGroup(t *testing.T) {
	const size = 60 // more than a group lists
	n := newNode()
	for i := range size {
		a := n.add(fmt.Sprintf("Rule%d instance=db%d", i%3, i), "", time.Minute)
		a.Alert.Annotations = alert.NewAnnotations(map[string]string{
			"impact": "Orders \u202efail", "description": fmt.Sprintf("db%d is full", i), "action": fmt.Sprintf("Drain db%d.", i),
		})
		if i > 0 {
			n.groups[0].Alerts = append(n.groups[0].Alerts, *a)
		}
	}
	n.groups = n.groups[:1]
	h := n.handler(t)
	link := "/" + groupLink.FindString(get(h, "/").Body.String())
	p := parsePage(t, get(h, link))
	for text, want := range map[string]int{"Orders fail": 1, "is full": 50, "Drain": 0} {
		if got := strings.Count(p.body, text); got != want {
			t.Errorf("the group shows %q %d times, want %d", text, got, want)
		}
	}
	for i := range size {
		p := parsePage(t, get(h, fmt.Sprintf("%s&q=instance%%3Ddb%d", link, i)))
		p.expectText("annotations", fmt.Sprintf("description db%d is full action Drain db%[1]d. impact Orders fail", i))
	}
}

func TestLinksInAnnotations(t *testing.T) {
	for text, want := range map[string]string{
		"see https://a.test/x.":                  "https://a.test/x",
		"[runbook](https://a.test/x)":            "https://a.test/x",
		"<https://a.test/x|runbook>":             "https://a.test/x",
		"run 'https://a.test/x', then":           "https://a.test/x",
		"`https://a.test/x`":                     "https://a.test/x",
		"(see https://a.test/?g=(t:(f:'now'))).": "https://a.test/?g=(t:(f:&#39;now&#39;))",
	} {
		n := newNode()
		n.add("DiskFull", text, time.Minute)
		p := n.page(t, "/"+groupLink.FindString(n.page(t, "/").body))
		if !strings.Contains(p.body, `href="`+want+`"`) {
			t.Errorf("the summary %q gives no link to %s:\n%s", text, want, p.body)
		}
	}
}

func TestAnnotationThatBeginsWithAURL(t *testing.T) {
	const target = "https://a.test/x"
	for _, c := range []struct {
		name, value      string
		isText, isButton bool
	}{
		{"description", target + " expires soon", true, false},
		{"description", target, true, false},
		{"impact", target + " is down", true, true},
		{"dashboard", target + "?title=Disk usage", true, true},
		{"dashboard", target, false, true},
	} {
		n := newNode()
		n.add("ProbeFailed", "", time.Minute).Alert.Annotations = alert.NewAnnotations(map[string]string{c.name: c.value})
		p := n.page(t, "/"+groupLink.FindString(n.page(t, "/").body))
		has := func(selector, want string) bool {
			return slices.ContainsFunc(p.all(selector), func(e *html.Node) bool { return strings.Contains(strings.ToLower(text(e)), want) })
		}
		if isText, isButton := has("annotations", c.name), has("acts", c.name); isText != c.isText || isButton != c.isButton {
			t.Errorf("%s %q: text, button = %t, %t; want %t, %t", c.name, c.value, isText, isButton, c.isText, c.isButton)
		}
	}
}
