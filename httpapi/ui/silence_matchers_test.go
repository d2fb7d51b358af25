package ui_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// proposed returns the matchers that are selected in the silence form.
func (p page) proposed() (matchers []string) {
	for _, e := range p.all("<input>") {
		isChecked := slices.ContainsFunc(e.Attr, func(a html.Attribute) bool { return a.Key == "checked" })
		if attr(e, "name") == "matcher" && isChecked {
			matchers = append(matchers, attr(e, "value"))
		}
	}
	return matchers
}

func (p page) expectProposed(want string) {
	p.t.Helper()
	if got := strings.Join(p.proposed(), " "); got != want {
		p.t.Errorf("the form proposes %s, want %s", got, want)
	}
}

func TestSilenceOfSeveral(t *testing.T) {
	n := newNode()
	n.add("DiskFull severity=warning cluster=eu instance=db1", "The disk is full", time.Minute)
	n.add("DiskFull severity=warning cluster=eu instance=db2", "The disk is full", time.Minute)
	n.add("Slow severity=warning cluster=eu", "It is slow", time.Minute)
	group := func(i int) string { return "&group=" + model.GroupID("team", n.groups[i].LedgerKey) }

	const disks = `alertname="DiskFull" cluster="eu" severity="warning" instance=~"db1|db2"`
	n.page(t, "/silence-new?"+group(0)+group(1)).expectProposed(disks)
	n.page(t, "/?q=disk").follow(n.handler(t), "Silence 2 alerts").expectProposed(disks)

	mixed := "/silence-new?" + group(0) + group(2)
	n.page(t, mixed).expectProposed(`alertname=~"DiskFull|Slow" cluster="eu" severity="warning" instance=~"|db1"`)
	n.add("Slow severity=warning cluster=eu instance=db1", "It is slow", time.Minute)
	n.page(t, mixed).expectText("#preview", "1 of them were not selected")
}

func TestSilenceLeavesOutAlertsThatWereNotShown(t *testing.T) {
	const test1 = `alertname="DiskFull" instance="test1" severity="warning"`
	for name, c := range map[string]struct {
		firing map[string]time.Duration // the age of each host's alert
		want   string
	}{
		"one resolves and one joins": {map[string]time.Duration{"test1": time.Hour, "db1": 0}, test1},
		"another replaces both":      {map[string]time.Duration{"db1": 0}, ""},
		"both fire again":            {map[string]time.Duration{"test1": 0, "test2": 0}, `alertname="DiskFull" severity="warning" instance=~"test1|test2"`},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode()
			n.join("DiskFull severity=warning instance=test1", "", time.Hour)
			n.join("DiskFull severity=warning instance=test2", "", time.Hour)
			list := n.page(t, "/")
			n.groups = nil
			for host, age := range c.firing {
				n.join("DiskFull severity=warning instance="+host, "", age)
			}
			form := list.follow(n.handler(t), "Silence")
			form.expectProposed(c.want)
			if c.want == "" {
				form.expectText("#outdated", "These alerts have resolved")
			}
		})
	}
}

// Every label becomes a matcher, so every label must survive the form.
func TestProposedMatchersCanBeSaved(t *testing.T) {
	n := newNode()
	n.add("Odd", "", time.Hour).Alert.Labels = alert.NewLabels(map[string]string{
		"alertname": "Odd", "path": `C:\new, "old"`, "error": " a\n{b}\t", "unit": "größe",
	})
	q := url.Values{"for": {"1h"}, "matcher": n.page(t, "/").follow(n.handler(t), "Silence").proposed()}
	if len(q["matcher"]) != 4 {
		t.Errorf("the form proposes %q, want all four labels", q["matcher"])
	}
	n.page(t, "/silence-new?"+q.Encode()).expectText("#preview", "1 alert would be silenced")
}

func TestFormReadsOtherQuotes(t *testing.T) {
	q := url.Values{"for": {"1h"}, "matcher": {"alertname=Down", "env!=“prod”"}}
	newNode().page(t, "/silence-new?"+q.Encode()).expectText("#preview", `Read as alertname="Down",env!="prod"`)
}

func TestListsOfValuesAreShownInWords(t *testing.T) {
	for matcher, want := range map[string][]string{
		`a=~"10\\.1|10\\.2|10\\.3"`: {"a: 10.1 and 2 more", "10.1 10.2 10.3"},
		`a=~"|x|y"`:                 {"a: x and 2 more", "x y (not set)"},
		`a=~"x\\|y|C:\\\\"`:         {`a: x|y or C:\`},
		`a=~"x|y|z.*"`:              {`a=~"x|y|z.*"`},
		`a=~"x|\\d"`:                {`a=~"x|\\d"`},
		`a!~"x|y|z"`:                {`a!~"x|y|z"`},
		`a="x|y|z"`:                 {`a="x|y|z"`},
	} {
		form := newNode().page(t, "/silence-new?filter="+url.QueryEscape(matcher))
		form.expectText("#silence", want...)
		form.expectProposed(matcher)
	}
}

func TestTypedMatchers(t *testing.T) {
	const both = `job="node" instance="db1"`
	h := newNode().handler(t)
	for typed, want := range map[string]string{
		`job=node instance=db1`:                both,
		`job = "node"  instance = db1, `:       both,
		`job=node,instance=db1`:                both,
		`{ job="node", instance="db1" }`:       both,
		`{job="node"}, instance=db1`:           both,
		`{job=node}, {instance=db1}, `:         both,
		`{job="node"}, `:                       `job="node"`,
		`env!=prod team!~db.*`:                 `env!="prod" team!~"db.*"`,
		`job= instance=db1`:                    `job="" instance="db1"`,
		`job=node alertname=Disk is full`:      `job="node" alertname="Disk is full"`,
		`alertname=Disk is full host.name=db1`: `alertname="Disk is full" host.name="db1"`,
		`{"a b"="{" "c d"="}"}, `:              `"a b"="{" "c d"="}"`,
		`{instance=~db[0-9]{2}, job=node}`:     `instance=~"db[0-9]{2}" job="node"`,
		`instance=~db[0-9]{2}`:                 `instance=~"db[0-9]{2}"`,
		`{instance=~db[0-9]{2}}`:               `instance=~"db[0-9]{2}"`,
		`job=shop uri=/cart/{id}`:              `job="shop" uri="/cart/{id}"`,
		`alertname=Load >= 5`:                  `alertname="Load >= 5"`,
		`url=https://a.test/?b=c&d=e`:          `url="https://a.test/?b=c&d=e"`,
		`query="a \" b=c, d=e"`:                `query="a \" b=c, d=e"`,
		`DiskFull job=node`:                    `alertname="DiskFull" job="node"`,
		// Invalid text yields no matcher, not even its valid part.
		`Disk Full job=node`:     "",
		`job=node, db1`:          "",
		`job="node instance=db1`: "",
	} {
		p := parsePage(t, get(h, "/silence-new?for=1h&matcher="+url.QueryEscape(typed)))
		if got := strings.Join(p.proposed(), " "); got != want {
			t.Errorf("%s: the form has the matchers %s, want %s", typed, got, want)
		}
	}
}

func TestEditThatCannotMatchKeepsTheSilence(t *testing.T) {
	for typed, want := range map[string]string{
		"instance=b":            `write instance=~"a|b"`,
		"cluster=eu or team=db": `"or" has no meaning`,
	} {
		n := newNode()
		n.silences = []*model.Silence{{ID: "s1", StartsAt: 1, EndsAt: millis(time.Hour), UpdatedAt: 1, Comment: "x", MatcherSets: matcher("instance", "a")}}
		form := n.openForm(t, "edit=s1")
		form.Add("matcher", typed)
		w := post(n.handler(t), "/silences", form.Encode())
		if w.Code != http.StatusBadRequest || !strings.Contains(html.UnescapeString(w.Body.String()), want) {
			t.Errorf("%s: POST = %d, want 400 and %s", typed, w.Code, want)
		}
		if len(n.silences) != 1 || n.silences[0].IsOver(millis(0)) {
			t.Errorf("%s: the silences are %+v, want the old one unchanged", typed, n.silences)
		}
	}
}

func TestFormAndSearchHintAtPattern(t *testing.T) {
	typed := url.QueryEscape("instance=host-*")
	for _, target := range []string{"/silence-new?filter=" + typed, "/?q=" + typed} {
		newNode().page(t, target).expectText("<body>", `write instance=~"host-.*"`)
	}
}

func TestFormShowsHowItReadTheText(t *testing.T) {
	for typed, want := range map[string]string{
		"DiskFull instance=db1:9100": `Read as alertname="DiskFull",instance="db1:9100"`,
		"instance=db1:9100 DiskFull": "put an alert's name first",
	} {
		q := url.Values{"for": {"1h"}, "matcher": {`job="node"`, typed}}
		newNode().page(t, "/silence-new?"+q.Encode()).expectText("#preview", want)
	}
}

func TestSearchWithTooManyHitsAsksForMatchers(t *testing.T) {
	n, address := mixedGroup()
	h := n.handler(t)
	p := parsePage(t, get(h, address+"&q=host0")).follow(h, "Silence")
	p.expectText("#unlisted", "These 100 alerts are too many to list")
	p.expectProposed("")
	form := p.silenceFields()
	form.Set("comment", "x")
	if submit(t, h, "/silences", form.Encode()); len(n.silences) > 0 {
		t.Errorf("the form as it is has saved %s, want nothing", n.silences[0].MatcherText())
	}

	// The shared labels are enough for the whole group.
	parsePage(t, get(h, address)).follow(h, "Silence").expectProposed(`alertname="Hot" cluster="k1" severity=~"critical|warning"`)
}

// In a storm, a group grows between the last update of its row and the click.
func TestGrowingGroupKeepsItsProposedMatchers(t *testing.T) {
	n, address := mixedGroup()
	shown := n.page(t, address)
	n.join("Hot cluster=k1 severity=warning instance=newer", "It is hot.", time.Second)
	p := shown.follow(n.handler(t), "Silence")
	p.expectProposed(`alertname="Hot" cluster="k1" severity=~"critical|warning"`)
	p.expectText("#preview", "1 of them were not selected")
}
