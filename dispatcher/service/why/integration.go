package why

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/text/wording"
)

// IntegrationName returns the display name for an identity such as "slack/4be1c2".
func IntegrationName(identity string) string {
	kind, _, _ := strings.Cut(identity, "/")
	return cmp.Or(catalog.Lookup(kind).DisplayName, wording.Capitalize(kind), "Integration")
}

// IntegrationNameAmong is IntegrationName, with the number that IntegrationNames adds. all holds the identities of
// the receiver's integrations.
func IntegrationNameAmong(all []string, identity string) string {
	if i := slices.Index(all, identity); i >= 0 {
		return displayNames(all)[i]
	}
	return IntegrationName(identity)
}

// OnCallName returns the name of a receiver, with the rotation that it is on call for, if any.
func OnCallName(receiver, rotation string) string {
	if rotation == "" {
		return receiver
	}
	return receiver + " (on call for " + rotation + ")"
}

// IntegrationNames returns the display name of each outlook's integration. Integrations of the same
// service are numbered, as in "Slack" and "Slack 2". Those of a member on call have the member's
// name, as in "Slack of ann".
func IntegrationNames(all []dispatcher.Outlook) []string {
	ids := make([]string, len(all))
	for i := range all {
		ids[i] = all[i].Integration
	}
	own := countOwn(all)
	names := displayNames(ids[:own])
	for _, name := range displayNames(ids[own:]) {
		names = append(names, name+" of "+all[own].Key.Receiver)
	}
	return names
}

// countOwn returns the number of outlooks that precede those of the member on call.
func countOwn(all []dispatcher.Outlook) int {
	if i := slices.IndexFunc(all, func(o dispatcher.Outlook) bool { return o.Rotation != "" }); i >= 0 {
		return i
	}
	return len(all)
}

// integrationNames maps the identities of a receiver's current integrations to their display names.
func (ex *Explainer) integrationNames(receiver string) map[string]string {
	ids := ex.opts.Dispatcher.RunningConfig().Integrations[receiver]
	byID := make(map[string]string, len(ids))
	for i, name := range displayNames(ids) {
		byID[ids[i]] = name
	}
	return byID
}

func displayNames(identities []string) []string {
	seen := make(map[string]int)
	names := make([]string, len(identities))
	for i, id := range identities {
		name := IntegrationName(id)
		seen[name]++
		if seen[name] > 1 {
			name += " " + strconv.Itoa(seen[name])
		}
		names[i] = name
	}
	return names
}
