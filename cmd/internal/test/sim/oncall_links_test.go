package sim_test

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// checkLinks opens every link that any notification has had so far, each on a random node.
func (n *shift) checkLinks() {
	byLink := make(map[string][]*loggedRequest)
	var links []string
	for _, r := range n.log(func(r *loggedRequest) bool { return r.accepted && r.kind == "slack" }) {
		if want := 1 + 2*min(1, len(r.firing)); len(r.links) != want && r.rule != stormRule {
			n.fail("got the links %q, want %d:\n%s", r.links, want, n.describe(r))
		}
		for _, link := range r.links {
			if byLink[link] == nil {
				links = append(links, link)
			}
			byLink[link] = append(byLink[link], r)
		}
	}
	// The draws do not depend on the number of links, so that the seed determines the actions.
	first := n.rng.IntN(len(n.site.machines))
	for i, link := range links {
		n.checkLink(n.site.machines[(first+i)%len(n.site.machines)], link, byLink[link])
		n.checked.links++
	}
}

// checkLink opens a link that was in the given notifications.
func (n *shift) checkLink(m *machine, link string, in []*loggedRequest) {
	rule := in[0].rule
	path, page := n.open(m, link)
	fail := func(problem string) {
		n.t.Helper()
		n.fail("%s, a link about %s, leads to %s on %s, which %s:\n%s", link, rule, path, m.host.ip, problem, page)
	}
	if path == "/" { // the list beside the pane shows all groups
		page = between(page, `<aside id="pane"`, "</aside>")
	} else {
		page = between(page, "<main>", "</main>")
	}
	if slices.ContainsFunc(in, func(r *loggedRequest) bool { return r.rule != rule }) {
		fail("is also linked from another group")
	}
	for _, a := range n.alerts {
		linked := slices.ContainsFunc(in, func(r *loggedRequest) bool { return slices.Contains(r.firing, a.firing()) })
		switch {
		case rule == stormRule:
		case a.rule != rule && strings.Contains(page, summaryOf(a.rule)):
			fail("shows " + a.rule)
		case linked && a.fires() && path == "/history":
			fail("is the past, although " + a.host + " still fires")
		case linked && n.stateOf(a) == "firing" && !strings.Contains(page, a.host):
			fail("does not show " + a.host)
		}
	}
	if (path == "/" || path == "/history") && rule != stormRule && !strings.Contains(page, summaryOf(rule)) {
		fail("does not show the group")
	}
}

// open follows a link and its redirects, and returns the last path and its content.
func (n *shift) open(m *machine, link string) (path, page string) {
	u, err := url.Parse(link)
	n.must(err)
	for range 3 {
		w := callAPI(m.node, "GET", u.RequestURI(), "")
		if w.Code == http.StatusOK && u.Host == n.site.name {
			return u.Path, w.Body.String()
		}
		if w.Code/100 != 3 {
			n.fail("%s responds with %d on %s", u, w.Code, m.host.ip)
		}
		u, err = u.Parse(w.Header().Get("Location"))
		n.must(err)
	}
	n.fail("%s redirects too often", link)
	return "", ""
}

func between(text, start, end string) string {
	_, text, _ = strings.Cut(text, start)
	text, _, _ = strings.Cut(text, end)
	return text
}
