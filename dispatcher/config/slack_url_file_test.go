package config_test

import (
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

func TestSlackURLFileBesideGlobalToken(t *testing.T) {
	const ignored = "alertmanager.yml:5:34: api_url_file is ignored beside the global Slack app token"
	version := func(global, receiver, more string) *model.ConfigVersion {
		return &model.ConfigVersion{YAML: []byte("global: {" + global + "}\nroute: {receiver: " + receiver + "}\nreceivers:\n" +
			"- name: chat\n  slack_configs: [{api_url_file: /dev/null" + more + "}]\n- name: other\n")}
	}
	check := func(v *model.ConfigVersion, p config.Purpose) config.Problems {
		return config.CheckVersion(config.MainFile, v, config.Options{Purpose: p})
	}
	for _, token := range []string{"slack_app_token: xoxb-1", "slack_app_token_file: /dev/null"} {
		broken := version(token, "chat", "")
		wantProblems(t, check(broken, config.ForApply), ignored+", which needs a channel")
		wantProblems(t, config.Check(config.MainFile, broken.YAML), ignored)
		wantProblems(t, check(broken, config.ForRestore))
		if d := loadVersion(t, broken).Defects(); len(d) != 1 || d[0].Receiver != "chat" || !d[0].Silences() {
			t.Errorf("%s: Defects() = %+v, want the receiver chat to be broken", token, d)
		}

		working := version(token, "chat", ", channel: ops")
		wantProblems(t, check(working, config.ForReview))
		wantProblems(t, config.Warnings(config.MainFile, working), ignored+"; remove it")
	}
	for _, v := range []*model.ConfigVersion{
		version("", "chat", ""),
		version("slack_app_token: xoxb-1", "other", ""),
		version("slack_app_token: xoxb-1", "chat", ", http_config: {authorization: {credentials: own}}"),
	} {
		wantProblems(t, append(check(v, config.ForReview), config.Warnings(config.MainFile, v)...))
	}
}
