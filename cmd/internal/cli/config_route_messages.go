package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/plan"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// renderTimeout limits the dry run of one message.
const renderTimeout = 30 * time.Second

var errNoDryRun = errors.New("SNS has no dry run")

// standInSecrets is a directory with files that replace those of the nodes, so that messages render on
// any machine, and no real secret is read.
type standInSecrets string

func newStandInSecrets() (standInSecrets, error) {
	dir, err := os.MkdirTemp("", "tocsin-test-")
	if err != nil {
		return "", fmt.Errorf("create stand-ins for the secret files: %w", err)
	}
	s := standInSecrets(dir)
	for name, text := range map[string]string{"url": "https://secret.invalid/", "key": "9081726354"} { // a chat's ID is a number
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			s.remove()
			return "", fmt.Errorf("create stand-ins for the secret files: %w", err)
		}
	}
	return s, nil
}

func (s standInSecrets) remove() { _ = os.RemoveAll(string(s)) } // it holds nothing of value

// replace is a [config.Options.ReplaceFile].
func (s standInSecrets) replace(key, _ string) string {
	switch {
	case key == "ca_file", key == "cert_file", key == "key_file":
		return "" // a dry run opens no connection
	case strings.HasSuffix(key, "url_file"):
		return filepath.Join(string(s), "url")
	default:
		return filepath.Join(string(s), "key")
	}
}

// testGroup holds the alerts of a test that are notified together.
type testGroup struct {
	route  *route.Route
	labels alert.Labels
	alerts []*alert.Alert
	now    time.Time
	// tested is the first alert that has an expectation.
	tested *config.TestAlert
}

// testGroups returns the groups in which a tested alert is notified. places is the result of [plan.TestRouter.Route].
func testGroups(c *config.Config, t config.RouteTest, places [][]plan.Place) (groups []*testGroup) {
	now := cmp.Or(t.At, time.Now())
	for i := range t.Alerts {
		a := alert.FromLabels(alert.NewLabels(t.Alerts[i].Labels))
		a.Annotations = alert.NewAnnotations(t.Alerts[i].Annotations)
		a.StartsAt, a.UpdatedAt = alert.Nanos(now), alert.Nanos(now)
		for j, r := range c.Routes.Match(a.Labels) {
			if places[i][j].Muted != "" {
				continue
			}
			labels := r.GroupLabels(a.Labels)
			k := slices.IndexFunc(groups, func(g *testGroup) bool { return g.route == r && g.labels.Hash() == labels.Hash() })
			if k < 0 {
				k = len(groups)
				groups = append(groups, &testGroup{route: r, labels: labels, now: now})
			}
			g := groups[k]
			g.alerts = append(g.alerts, &a)
			if g.tested == nil && t.Alerts[i].Notifies != nil {
				g.tested = &t.Alerts[i]
			}
		}
	}
	return slices.DeleteFunc(groups, func(g *testGroup) bool { return g.tested == nil })
}

// message returns the group's first message to a receiver, or its last if resolved is set.
func (g *testGroup) message(c *config.Config, receiver string, resolved bool) (*notify.Message, error) {
	m := &notify.Message{
		GroupKey: g.route.GroupKey(g.labels), Receiver: receiver, GroupLabels: g.labels, Reason: model.ReasonFirst,
		Now: g.now, RepeatInterval: g.route.RepeatInterval, DryRun: true,
	}
	if resolved {
		m.Reason = model.ReasonAllResolved
	}
	for _, a := range g.alerts {
		m.Alerts = append(m.Alerts, notify.MessageAlert{Alert: a, Resolved: resolved})
	}
	var err error
	m.RouteLabels, err = g.route.RenderLabels(c.Template, g.labels, g.alerts)
	return m, err
}

// testMessage is a message that `tocsin config test` has rendered.
type testMessage struct {
	Test        string `json:"test"`
	Receiver    string `json:"receiver"`
	Integration string `json:"integration"`
	// Status is "firing" or "resolved".
	Status   string   `json:"status"`
	Requests []string `json:"requests"`
}

// render renders the messages of g for its receiver, and for the members if that is a rotation.
func (report *routeTestReport) render(ctx context.Context, c *config.Config, g *testGroup, file, test string) {
	p := config.Problem{File: file, Line: g.tested.Line, Column: g.tested.Column}
	for _, receiver := range c.Extensions.WithMembers(g.route.Receiver) {
		for _, i := range c.Integrations(receiver) {
			if notify.IsForward(i.Identity()) {
				continue
			}
			name := wording.IntegrationOf(receiver, i.PublicName())
			if i.Name() == "sns" || i.BuildError() != nil {
				p.Message = fmt.Sprintf("the message to %s is not rendered: %v", name, cmp.Or(i.BuildError(), errNoDryRun))
				report.Warnings = append(report.Warnings, p)
				continue
			}
			for _, status := range []string{"firing", "resolved"} {
				requests, err := g.dryRun(ctx, c, receiver, i, status == "resolved")
				if report.showsMessages && len(requests) > 0 {
					report.Messages = append(report.Messages, testMessage{test, receiver, i.PublicName(), status, requests})
				}
				if err != nil {
					p.Message = fmt.Sprintf("%s: %s\n  the %s message to %s fails: %v",
						test, formatLabelSet(g.tested.Labels), status, name, err)
					report.Failures = append(report.Failures, p)
					break
				}
			}
		}
	}
}

// dryRun returns the requests of one message. It is an error if a node would send a simpler one instead.
func (g *testGroup) dryRun(ctx context.Context, c *config.Config, receiver string, i *notify.Integration, resolved bool) ([]string, error) {
	m, err := g.message(c, receiver, resolved)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, renderTimeout)
	defer cancel()
	r := i.Send(ctx, m)
	if r.Err == nil && r.Warning != "" {
		return r.Requests, errors.New("it " + r.Warning)
	}
	return r.Requests, r.Err
}
