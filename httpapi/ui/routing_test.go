package ui_test

import (
	"net/url"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"

	"tocsin/dispatcher"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

const routes = `
route:
  receiver: platform
  routes:
  - matchers: [severity="info"]
    receiver: quiet
  - matchers: [team="shop"]
    receiver: shop
    routes:
    - matchers: [severity="critical"]
      receiver: shop-page
      group_wait: 10s
      repeat_interval: 1h
receivers: [{name: platform}, {name: quiet}, {name: shop}, {name: shop-page}]
`

func TestRouting(t *testing.T) {
	conf, err := amconfig.Load(routes)
	if err != nil {
		t.Fatal(err)
	}
	tree, err := route.New(conf.Route)
	if err != nil {
		t.Fatal(err)
	}
	n := newNode()
	n.running = dispatcher.RunningConfig{
		Routes: tree, Integrations: map[string][]string{"shop-page": {"pagerduty/1", "slack/2"}, "quiet": nil},
		InhibitRules: []amcommon.InhibitRule{{Equal: []string{"cluster"}}},
	}
	for labels, want := range map[string]string{
		`team="shop" severity="critical"`: "PagerDuty, Slack of shop-page is notified, 10 s after the first alert and then every 60 min.",
		`{team=shop,severity=info}`:       "No one is notified: receiver quiet has no integrations.",
		`team=~"s.*"`:                     "an alert has one value of each",
		`shop`:                            "is not a label",
	} {
		p := n.page(t, "/routing?labels="+url.QueryEscape(labels))
		p.expectText("#answer", want)
		expectSafeHTML(t, p.body)
	}
	p := n.page(t, "/routing?labels="+url.QueryEscape(`team="shop" severity="critical"`))
	p.expectText("hit", `severity="critical" shop-page PagerDuty, Slack repeats every 60 min`)
	if on := len(p.all("on")); on != 3 {
		t.Errorf("%d routes are marked as matching, want 3", on)
	}
	p.expectText("stack", "cluster none")
}

func TestConfiguration(t *testing.T) {
	n := newNode()
	version := func(rev uint64, text, comment string) *model.ConfigVersion {
		return &model.ConfigVersion{Rev: rev, YAML: []byte(text), Comment: comment, Author: "ann", Stamp: millis(0)}
	}
	secret := "receivers:\n- name: a\n  slack_configs:\n  - api_url: https://hooks.example.com/hunter2\n"
	n.versions = []*model.ConfigVersion{version(4, strings.Replace(routes, "quiet", "silent", 2), "quiet is silent"), version(3, routes, "first"), version(2, secret, "<b>x</b>")}
	n.config = n.versions[0]
	p := n.page(t, "/config")
	p.expectText("versions", "4 quiet is silent ann, 0 s ago · in use 3 first", "<b>x</b>")
	p.expectText("del", "receiver: quiet")
	p.expectText("add", "receiver: silent")
	p = n.page(t, "/config?version=3")
	p.expectText("#content", "What version 3 changed", "tocsin config rollback 3")
	expectSafeHTML(t, p.body)
	if strings.Contains(p.body, "hunter2") {
		t.Error("a secret is on the page")
	}
}
