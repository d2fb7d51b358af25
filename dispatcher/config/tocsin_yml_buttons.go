package config

import (
	"slices"
	"strings"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	prommodel "github.com/prometheus/common/model"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Limits for buttons.
const (
	maxButtons       = 4
	maxButtonSilence = 7 * 24 * time.Hour
)

// Slack configures the Slack app that receives button presses.
type Slack struct {
	// AppTokenFile holds the app-level token for Socket Mode. It is relative to
	// Options.ExtensionsDir, and empty if there is no app.
	AppTokenFile string `yaml:"app_token_file"`
}

func (r *extensionsReader) slack(root *yaml.Node) (s Slack) {
	if n := r.optional(root, "slack"); n != nil {
		if at := r.required(n, "app_token_file", "slack-app.token"); at != nil {
			s.AppTokenFile = at.Value
			if at.Value == "" {
				r.w.report(at, "app_token_file is empty; write the path of a file that holds the app-level token")
			}
		}
	}
	return s
}

// buttons reads the buttons in a receiver's policy.
func (r *extensionsReader) buttons(receiver string, policy *yaml.Node) (all []notify.Button) {
	for _, n := range r.items(policy, "buttons", maxButtons) {
		length, isSilence := strings.CutPrefix(n.Value, "silence ")
		d, err := prommodel.ParseDuration(length)
		b := notify.Button{Silence: time.Duration(d)}
		switch {
		case n.Value != "ack" && (!isSilence || err != nil):
			r.w.report(n, "there is no button %q; write ack, or silence and a duration, as in silence 1h", n.Value)
		case isSilence && (b.Silence < time.Second || b.Silence > maxButtonSilence):
			r.w.report(n, "a button can silence for 1s to 7d, not %s", length)
		case slices.Contains(all, b):
			r.w.report(n, "this button is already in the list; keep one of the two")
		default:
			all = append(all, b)
		}
	}
	key, _ := pair(policy, "buttons")
	nodes := []*yaml.Node{receiverNode(r.mainRoot, receiver)}
	for _, member := range elements(lookup(r.rotationNode(receiver), "members")) {
		nodes = append(nodes, receiverNode(r.mainRoot, member.Value))
	}
	has := func(kind string) bool {
		return slices.ContainsFunc(nodes, func(n *yaml.Node) bool { return hasType(n, kind) })
	}
	needsChat := slices.ContainsFunc(all, func(b notify.Button) bool { return b != notify.AckButton })
	mayHaveChat := has("slack") || has("telegram") || slices.Contains(nodes, r.mainRoot) // a team's file is not known here
	switch {
	case !needsChat: // Ack also works as a link
	case !mayHaveChat:
		r.w.report(key,
			"the receiver %q has no slack_configs or telegram_configs, and only those can have a silence button; write buttons: [ack]", receiver)
	case has("slack") && r.optional(r.w.doc.root, "slack") == nil:
		r.w.report(key, "silence buttons in Slack need an app-level token; add slack: {app_token_file: FILE} at the top level")
	}
	return all
}

// warnMissingAckLinks warns about each Ack button that no message shows, either in a chat or as a link.
func (c *checker) warnMissingAckLinks(receivers []amconfig.Receiver, files []model.ConfigFile) {
	if c.extWalker == nil {
		return
	}
	set, err := newTemplates()
	if err != nil {
		return
	}
	set.addFiles(inLoadOrder(files, c.upstream.Templates))
	if c.extensions.Messages == messagesTocsin && set.useLayouts() != nil {
		return
	}
	mayShowButton := func(name string) bool {
		i := slices.IndexFunc(receivers, func(r amconfig.Receiver) bool { return r.Name == name })
		if i < 0 {
			return true // a team's file is missing or invalid
		}
		r := &receivers[i]
		hasSlackApp := len(r.SlackConfigs) > 0 && c.extensions.Slack.AppTokenFile != ""
		return hasSlackApp || len(r.TelegramConfigs) > 0 || set.usesAckLink(r)
	}
	for name, p := range c.extensions.Receivers {
		if slices.Contains(p.Buttons, notify.AckButton) && !slices.ContainsFunc(c.extensions.WithMembers(name), mayShowButton) {
			key, _ := pair(lookup(lookup(c.extWalker.doc.root, "receivers"), name), "buttons")
			c.extWalker.report(key, "no message of %q contains the Ack link; "+
				"put {{ .RouteLabels.tocsin_ack_url }} in one, or set messages: tocsin for email and Slack", name)
		}
	}
}

// usesAckLink reports whether a text of the receiver, or a template that it calls, names the Ack link.
func (t *templates) usesAckLink(r *amconfig.Receiver) (uses bool) {
	eachText(r, func(text string) { uses = uses || notify.MentionsAckLink(text) })
	for name := range t.reachable(r) {
		if d := t.text.Lookup(name); d != nil && d.Tree != nil && notify.MentionsAckLink(d.Root.String()) {
			return true
		}
	}
	return uses
}
