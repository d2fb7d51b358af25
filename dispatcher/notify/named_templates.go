package notify

import (
	"github.com/prometheus/alertmanager/notify/opsgenie"
	"github.com/prometheus/alertmanager/notify/pagerduty"
	"github.com/prometheus/alertmanager/notify/pushover"
	"github.com/prometheus/alertmanager/notify/webhook"
	"github.com/prometheus/alertmanager/notify/wechat"
)

// rendersOutsideSandbox reports whether the notifier for conf may execute a text that is not in the
// configuration, such as the content of a key file. Such a text needs Options.FullTemplate to call
// a named template.
func rendersOutsideSandbox(conf any) bool {
	switch c := conf.(type) {
	case *webhook.WebhookConfig:
		return c.URLFile != ""
	case *pagerduty.PagerdutyConfig:
		return c.RoutingKeyFile != "" || c.ServiceKeyFile != ""
	case *opsgenie.OpsGenieConfig:
		return c.APIKeyFile != "" || len(c.Responders) > 0 // a rendered list of teams is executed again
	case *pushover.PushoverConfig:
		return c.TokenFile != "" || c.UserKeyFile != ""
	case *wechat.WechatConfig:
		return c.APISecretFile != ""
	}
	return false
}
