//go:build system

package acceptance_test

import (
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tocsin/cmd/internal/test/testkit"
)

// TestWhy checks that every node gives the same explanation of an alert, in both the API and the
// web UI.
func TestWhy(t *testing.T) {
	t.Parallel()
	testkit.SkipOracle(t, 0, "tocsin why")
	hook := testkit.NewSink(t, "hook")
	c := testkit.StartCluster(t, 3, testkit.NodeOptions{Config: config(hook, routing{})})
	s := testkit.NewScenario(t, c)
	a := testkit.A("alertname", "paged").From(1)
	s.Post(1, a)
	s.Want(hook, 2, 3, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "paged")})
	s.At(5, "ask why", func() {
		for _, n := range c.Nodes {
			checkWhy(t, n)
		}
	})
	s.Run(6)
}

var groupPage = regexp.MustCompile(`group\?id=[0-9a-f]+`)

func checkWhy(t *testing.T, n *testkit.Node) {
	t.Helper()
	var response struct {
		Stories []struct {
			Steps []struct{ Kind, Text string }
		}
	}
	if err := n.DoJSON(t.Context(), http.MethodGet, "/api/tocsin/v1/why?filter=alertname%3Dpaged", nil, &response); err != nil {
		t.Error(err)
		return
	}
	if len(response.Stories) != 1 {
		t.Errorf("%s reports %d stories, want 1", n.Name, len(response.Stories))
		return
	}
	page := html.UnescapeString(n.Get("/" + groupPage.FindString(n.Get("/").Body)).Body)
	var kinds []string
	for _, step := range response.Stories[0].Steps {
		kinds = append(kinds, step.Kind)
		if !strings.Contains(page, step.Text) {
			t.Errorf("%s: the page does not contain %q", n.Name, step.Text)
		}
	}
	if want := []string{"received", "route", "sent", "next"}; !slices.Equal(kinds, want) {
		t.Errorf("%s reports %v, want %v", n.Name, kinds, want)
	}
}
