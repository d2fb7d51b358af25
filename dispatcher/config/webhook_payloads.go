package config

import (
	"regexp"
	"strings"

	"github.com/prometheus/alertmanager/template"
	"gopkg.in/yaml.v3"
)

// checkForms checks the payloads of the file's receivers that have "form: true". prefix is what
// precedes their names in tocsin.yml.
func (c *checker) checkForms(e *Extensions, prefix string) {
	w := c.walker
	c.forms = make(map[string]bool)
	const because = ExtensionsFile + " sets form: true for this receiver, so "
	for _, receiver := range elements(lookup(w.doc.root, "receivers")) {
		name := valueOf[string](lookup(receiver, "name"))
		if !e.Receivers[prefix+name].Form {
			continue
		}
		c.forms[name] = true
		webhooks := elements(lookup(receiver, "webhook_configs"))
		if len(webhooks) == 0 {
			w.report(receiver, because+"it needs webhook_configs; add a webhook with a payload, or remove form")
		}
		for _, webhook := range webhooks {
			payload := lookup(webhook, "payload")
			if payload == nil || payload.Kind != yaml.MappingNode || len(payload.Content) == 0 {
				w.report(webhook, because+`this webhook needs a payload that is a mapping, such as payload: {To: "+15550100"}`)
				continue
			}
			for _, n := range payload.Content {
				if n.ShortTag() != "!!str" { // an unquoted phone number would lose its plus sign
					w.report(n, because+"this must be text; put it in quotes")
				}
			}
		}
	}
}

// warnPayloads warns about the values of JSON payloads that may not arrive as text.
func (c *checker) warnPayloads() {
	for _, receiver := range elements(lookup(c.walker.doc.root, "receivers")) {
		for _, webhook := range elements(lookup(receiver, "webhook_configs")) {
			payload := lookup(webhook, "payload")
			if payload != nil && !c.forms[valueOf[string](lookup(receiver, "name"))] {
				c.walker.warnReparsed(payload)
			}
		}
	}
}

var (
	templateAction    = regexp.MustCompile(`(?s)\{\{.*?\}\}`)
	templateCondition = regexp.MustCompile(`(?s)\{\{-?\s*(else\s+)?if\s.*?\}\}`)
	printsAlertText   = regexp.MustCompile(`\{\{[^}]*(Labels|Annotations|template\s)`)
)

// warnReparsed warns about each string below parent that has no toJson, and that either prints
// labels, annotations or a template, or has fixed text that YAML does not read as a string.
func (w *walker) warnReparsed(parent *yaml.Node) {
	for i, n := range parent.Content {
		w.warnReparsed(n)
		isKey := parent.Kind == yaml.MappingNode && i%2 == 0
		hasText := n.ShortTag() == "!!str" && n.Value != ""
		if isKey || !hasText || strings.Contains(n.Value, "toJson") {
			continue
		}
		fixed, _ := template.DeepCopyWithTemplate(templateAction.ReplaceAllString(n.Value, "x"), func(s string) (string, error) { return s, nil })
		if _, isText := fixed.(string); !isText || printsAlertText.MatchString(templateCondition.ReplaceAllString(n.Value, "")) {
			w.report(n, `this value is parsed as YAML after rendering, so it may not arrive as text; `+
				`use toJson, as in '{{ .CommonAnnotations.summary | toJson }}', or form: true in tocsin.yml for a service that takes forms`)
		}
	}
}
