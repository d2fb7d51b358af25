package load_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/bench/load"
)

type companyAlert struct {
	Labels, Annotations    map[string]string
	StartsAt, GeneratorURL string
}

func decodeAlerts(t *testing.T, posts []load.Alerts) []companyAlert {
	t.Helper()
	var all []companyAlert
	for _, alerts := range posts {
		for body := range alerts.EndingIn(time.Hour) {
			var batch []companyAlert
			if err := json.Unmarshal(body, &batch); err != nil {
				t.Fatal(err)
			}
			all = append(all, batch...)
		}
	}
	return all
}

func TestCompanyChangesOnlyAnnotations(t *testing.T) {
	company := load.Company{Teams: 1}
	before := decodeAlerts(t, company.Alerts(start, 1))
	for i, after := range decodeAlerts(t, company.Alerts(start, 2)) {
		if !maps.Equal(before[i].Labels, after.Labels) || maps.Equal(before[i].Annotations, after.Annotations) {
			t.Fatalf("%v became %v, want the same labels and other annotations", before[i], after)
		}
	}
}

func TestCompanyRoutesSelectOneTeamEach(t *testing.T) {
	company := load.Company{Teams: 120}
	routes := regexp.MustCompile(`namespace=~"(.+)"`).FindAllStringSubmatch(company.Config("http://slack", "4h"), -1)
	if len(routes) != company.Teams {
		t.Fatalf("%d routes, want %d", len(routes), company.Teams)
	}
	for owner, route := range routes {
		re := regexp.MustCompile("^(?:" + route[1] + ")$")
		for team := range company.Teams {
			if got := re.MatchString(fmt.Sprintf("team-%d-prod", team)); got != (team == owner) {
				t.Errorf("%v matches team %d: %v", re, team, got)
			}
		}
	}
}

func TestCompanySilencesSpareACriticalAlertPerGroup(t *testing.T) {
	company := load.Company{Teams: 3}
	alerts := decodeAlerts(t, company.Alerts(start, 1))
	silenced := make(map[string]bool)
	for body := range company.Silences(0, company.NumAlerts()) {
		var silence struct {
			Matchers []struct{ Name, Value string }
		}
		if err := json.Unmarshal(body, &silence); err != nil {
			t.Fatal(err)
		}
		matched := slices.Clone(alerts)
		for _, m := range silence.Matchers {
			re := regexp.MustCompile("^(?:" + m.Value + ")$")
			matched = slices.DeleteFunc(matched, func(a companyAlert) bool { return !re.MatchString(a.Labels[m.Name]) })
		}
		if len(matched) != 1 {
			t.Fatalf("%s matches %d alerts, want 1", body, len(matched))
		}
		silenced[matched[0].Labels["pod"]] = true
	}
	groups := make(map[string]bool)
	for _, a := range alerts {
		if !silenced[a.Labels["pod"]] && a.Labels["severity"] == "critical" {
			groups[a.Labels["namespace"]+a.Labels["alertname"]] = true
		}
	}
	if len(groups) != company.NumGroups() {
		t.Errorf("%d groups can be notified, want %d", len(groups), company.NumGroups())
	}
}

func TestSlackCountsEachGroupOnce(t *testing.T) {
	slack := load.NewSlack()
	defer slack.Close()
	for _, title := range []string{"[FIRING:1] A team (pod)", "[FIRING:9] A team ", "[FIRING:1] B team ", "[RESOLVED] A team "} {
		body := fmt.Sprintf(`{"attachments":[{"title":%q}]}`, title)
		resp, err := http.Post(slack.URL, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
	want := load.Received{Firing: 2, Resolved: 1, Messages: 4}
	if got := slack.Received(); got != want {
		t.Errorf("Received() = %+v, want %+v", got, want)
	}
}

func TestOrdinaryAlertsComeFromAPair(t *testing.T) {
	company := load.Ordinary()
	posts := company.Alerts(start, 1)
	if len(posts) != 40 {
		t.Fatalf("%d posts, want 40", len(posts))
	}
	copies := make(map[string][]companyAlert)
	for _, a := range decodeAlerts(t, posts) {
		labels := fmt.Sprint(a.Labels)
		copies[labels] = append(copies[labels], a)
	}
	if len(copies) != company.NumAlerts() {
		t.Errorf("%d different alerts, want %d", len(copies), company.NumAlerts())
	}
	for _, c := range copies {
		if len(c) != 2 || c[0].GeneratorURL == c[1].GeneratorURL || c[0].StartsAt == c[1].StartsAt {
			t.Fatalf("an alert is posted as %+v, want two copies that differ in generatorURL and startsAt", c)
		}
	}
}

func TestOrdinaryUsesAllItsTemplates(t *testing.T) {
	company := load.Ordinary()
	files := company.Config("http://slack", "4h") + company.Templates()
	definitions := regexp.MustCompile(`define ("\S+")`).FindAllStringSubmatch(files, -1)
	if len(definitions) != 40 {
		t.Errorf("%d templates, want 40", len(definitions))
	}
	for _, d := range definitions {
		if !strings.Contains(files, "template "+d[1]) {
			t.Errorf("nothing calls template %s", d[1])
		}
	}
}
