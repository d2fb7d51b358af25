package load

import (
	_ "embed" // for ordinaryTemplates
	"fmt"
	"time"
)

// Ordinary returns an installation of ordinary size: 50 routes, 40 named templates, 20 silences and
// 2,000 alerts from a pair of Prometheus servers. Its cost comes from rendering messages more than
// from matching labels.
func Ordinary() Company { return Company{Teams: 50, ordinary: true} }

const ordinarySilences = 20

// pairAlerts returns the posts of two Prometheus servers, one for each server and rule group. The
// servers take turns. The one that evaluates a rule group second reports a later start.
func (c Company) pairAlerts(start time.Time, value int) []Alerts {
	const servers, ruleGroups = 2, 20
	size := c.NumAlerts() / ruleGroups
	var posts []Alerts
	for round := range servers {
		for group := range ruleGroups {
			host := fmt.Sprint("prometheus-", (round+group)%servers)
			posts = append(posts, companyAlerts(host, group*size, size, start, value))
		}
		start = start.Add(time.Second)
	}
	return posts
}

// ordinaryTemplates has the shape of organizations' Slack templates: one for each field of the
// message, built from small shared ones. A firing message calls all of them.
//
//go:embed ordinary.tmpl
var ordinaryTemplates string

// ordinaryFields is what an ordinary Slack receiver sets besides its text.
const ordinaryFields = `    title: '{{ template "title" . }}'
    title_link: '{{ template "url.alerts" . }}'
    pretext: '{{ template "pretext" . }}'
    fallback: '{{ template "fallback" . }}'
    footer: '{{ template "footer" . }}'
    color: '{{ template "color" . }}'
    icon_emoji: '{{ template "icon" . }}'
    username: '{{ template "username" . }}'
    actions:
    - {type: button, text: Runbook, url: '{{ template "url.runbook" . }}'}
    - {type: button, text: Dashboard, url: '{{ template "url.dashboard" . }}'}
    - {type: button, text: Silence, url: '{{ template "url.silence" . }}'}
`
