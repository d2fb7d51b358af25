package why

import (
	"slices"
	"strings"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/text/wording"
)

// IntegrationName returns the name of a receiver's integration, as in "Slack 2"; see wording.Integration.
func IntegrationName(running dispatcher.RunningConfig, receiver, identity string) string {
	return IntegrationNameAmong(running.Integrations[receiver], identity)
}

// IntegrationNameAmong is IntegrationName for a caller that has the identities of the receiver's integrations.
func IntegrationNameAmong(all []string, identity string) string {
	kind, _, _ := strings.Cut(identity, "/")
	alike := slices.DeleteFunc(slices.Clone(all), func(other string) bool { return !strings.HasPrefix(other, kind+"/") })
	// An edit of the URL changes the identity. To its users, the only Slack of a receiver is still the same.
	if len(alike) <= 1 {
		alike = []string{identity}
	}
	return wording.Integration(notify.PublicName(alike, identity))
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

// outlookName returns the name of an outlook's integration with its receiver, as in "Slack 2 of ops".
func (ex *Explainer) outlookName(o *dispatcher.Outlook) string {
	return IntegrationName(ex.opts.Dispatcher.RunningConfig(), o.Key.Receiver, o.Integration) + " of " + o.Key.Receiver
}

func displayNames(identities []string) []string {
	names := make([]string, len(identities))
	for i, id := range identities {
		names[i] = IntegrationNameAmong(identities, id)
	}
	return names
}
