package config_test

import (
	"net/url"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

func TestInvalidRemoteClusters(t *testing.T) {
	o := config.Options{NeedFiles: true, OwnURL: func(u *url.URL) bool { return u.Host == "self" }}
	for text, want := range map[string]string{
		`receivers: {sms: {forward: {to: ["http://a"]}}}`:                                              `1:13: the receiver "sms" forwards, so it cannot have integrations`,
		`receivers: {sms: {fallback: {after: 1m, to: global}}, global: {forward: {to: ["http://a"]}}}`: `1:45: the receiver "global" forwards, so only a route`,
		`receivers: {global: {forward: {to: ["http://self"]}}}`:                                        `1:37: self is a node of this cluster`,
		`partner: {name: us, to: ["http://self"], home: [alertname="a"]}`:                              `1:26: self is a node of this cluster`,
	} {
		if err := config.CheckVersion(config.MainFile, withExtensions(text), o).Err(); err == nil || !strings.Contains(err.Error(), "tocsin.yml:"+want) {
			t.Errorf("%s\n got %v\nwant %s", text, err, want)
		}
	}
}
