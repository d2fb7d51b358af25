package config

import "cmp"

// checkSlackURLFiles reports each api_url_file that has no effect. Alertmanager 0.35.1 gives the global app token
// to such an integration, and then posts to Slack's API instead. Receivers rely on that, so Tocsin does the same.
// Without a channel, the API rejects every message.
func (c *checker) checkSlackURLFiles() {
	const cause = "api_url_file is ignored beside the global Slack app token"
	const fix = "move the token from global to the receivers that use it"
	if c.upstream == nil {
		return
	}
	w := c.walker
	for _, r := range c.activeConfig().Receivers {
		for i, s := range r.SlackConfigs {
			if s.APIURLFile == "" || s.AppToken == "" && s.AppTokenFile == "" {
				continue
			}
			at := entry(w.doc.receiver(r.Name), "slack_configs", i)
			at = cmp.Or(lookup(at, "api_url_file"), at)
			if s.Channel == "" {
				c.addDefect(w, at, Defect{Receiver: r.Name, kind: brokenDestination, cause: cause}, "%s, which needs a channel; %s", cause, fix)
			} else {
				w.doc.warnings = append(w.doc.warnings, w.doc.problem(at, cause+"; remove it, or "+fix))
			}
		}
	}
}
