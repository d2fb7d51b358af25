package config_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
)

func TestMessagesAndTimeZone(t *testing.T) {
	for text, want := range map[string]string{
		"messages: tocsin\ntime_zone: Asia/Kolkata": "",
		"messages: alertmanager":                    "",
		"messages:\ntime_zone:":                     "",
		"messages: true":                            "tocsin.yml:1:11: messages: write tocsin or alertmanager",
		"\ntime_zone: Berlin":                       `tocsin.yml:2:12: time_zone: there is no time zone "Berlin"`,
		"time_zone: Local":                          `there is no time zone "Local"`,
	} {
		got := config.CheckExtensions("tocsin.yml", []byte(text))
		if (len(got) == 0) != (want == "") || len(got) > 1 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%q: problems = %v, want %q", text, got, want)
		}
	}
}
