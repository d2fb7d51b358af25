package response

import (
	"regexp"
	"sync"
	"time"
)

// httpTable has the responses that a service's own table lacks.
var httpTable = []row{
	// RFC 9110, section 15.3.
	{statuses: []int{2}, class: Success},
	// RFC 6585, section 4.
	{statuses: []int{429}, class: Throttled},
	// RFC 9110, sections 15.5.9 and 15.6; RFC 8470, section 5.2.
	{statuses: []int{408, 425, 5}, class: Temporary},
	// RFC 9110, sections 15.5.1, 15.5.14, 15.5.15 and 15.5.21; RFC 6585, section 5.
	{statuses: []int{400, 413, 414, 422, 431}, class: BadContent},
	// RFC 9110, sections 15.5.2 and 15.5.4.
	{statuses: []int{401, 403}, class: Denied},
	// RFC 9110, section 15.5.
	{class: Permanent},
}

// tables has the responses that mean more than their status, by type of integration. A source of the
// form owner/name is a repository on GitHub.
var tables = sync.OnceValue(func() map[string][]row {
	return map[string][]row{
		"jira": {
			// Jira Cloud serves a caller with an expired token as anonymous, and then finds nothing:
			// MrRefactoring/jira.js, issue 418. The 404 for an issue is inferred from that.
			{statuses: []int{2}, header: jiraAnonymous, body: re(`"issues":\s*\[\s*\]`), realStatus: 401, hint: jiraAnonymousHint},
			{statuses: []int{400, 404}, header: jiraAnonymous, realStatus: 401, hint: jiraAnonymousHint},
			// developer.atlassian.com/cloud/jira/platform/change-notice-update-in-simultaneous-transitions-issue-api
			{statuses: []int{409}, class: Temporary},
		},
		"msteams": {
			// A connector responds with 200 even if it fails to pass the message on: learn.microsoft.com,
			// "Rate limiting for connectors".
			{body: re(`endpoint returned HTTP error (?P<status>[45]\d\d)`)},
		},
		"pagerduty": {
			// Version 1 of the Events API throttles with 403: PagerDuty/developer-docs.
			{statuses: []int{403}, pathSuffix: "/create_event.json", class: Throttled},
			// robusta-dev/robusta, issue 571; blockpane/tenderduty, issue 10.
			{statuses: []int{400}, body: re(`Invalid routing key|'routing_key'`), class: Permanent},
		},
		"pushover": {
			// Pushover blocks an address that causes many 4xx responses: pushover.net/api.
			{statuses: []int{4}, body: re(`"(user|token)":\s*"invalid"`), class: Permanent},
			// pushover.net/api, "Being Friendly to our API".
			{statuses: []int{5}, class: Temporary, pause: 5 * time.Second},
		},
		"rocketchat": {
			// prometheus/alertmanager, notify/rocketchat. The errors have no documented list.
			{statuses: []int{2}, body: re(`"success":\s*false`), class: BadContent},
		},
		"slack": {
			// All rows: slack-ruby/slack-api-ref, methods/chat.
			{statuses: []int{2}, body: slackError(`ratelimited|rate_limited`), class: Throttled},
			{statuses: []int{2}, class: Temporary, body: slackError(
				`internal_error|fatal_error|service_unavailable|request_timeout|team_added_to_org|org_login_required`)},
			{statuses: []int{2}, body: slackError(`not_authed|invalid_auth|token_expired|token_revoked|account_inactive`), class: Denied},
			{statuses: []int{2}, class: Permanent, body: slackError(
				`channel_not_found|not_in_channel|is_archived|restricted_action\w*|no_permission|(ekm_)?access_denied`)},
			// The others include msg_too_long, and missing_scope, which an optional field may cause.
			{statuses: []int{2}, body: slackError(`[^"]+`), class: BadContent},
		},
		"sns": {
			// boto/botocore, data/sns/2010-03-31/service-2.json; aws/aws-sdk-go-v2, aws/retry/standard.go.
			{statuses: []int{4}, body: re(`<Code>\w*Throttl\w*</Code>`), class: Throttled},
			// boto/botocore, as above.
			{statuses: []int{400}, body: re(`<Code>(KMS\w+|EndpointDisabled|PlatformApplicationDisabled)</Code>`), class: Permanent},
			// localstack/localstack, issue 10262.
			{statuses: []int{400}, body: re(`Invalid parameter: (TopicArn|TargetArn|PhoneNumber)`), class: Permanent},
			// localstack/localstack, pull request 6938.
			{statuses: []int{400}, body: re(`(?i)attribute`), class: BadContent},
			// Subscriptions filter by attributes, so SNS may accept a message without them and pass it to
			// no one: boto/botocore, as above.
			{statuses: []int{400}, class: BadText},
		},
		"telegram": {
			// tdlib/telegram-bot-api, Client.cpp.
			{statuses: []int{429}, body: re(`"retry_after":\s*(?P<seconds>\d{1,9})`), class: Throttled},
			// tucnak/telebot, errors.go.
			{statuses: []int{400}, body: re(`chat not found|upgraded to a supergroup|have no rights to send`), class: Permanent},
			// tdlib/telegram-bot-api, Client.cpp; tucnak/telebot, errors.go.
			{statuses: []int{400}, body: re(`can't parse entities|message is too long|text is empty`), class: BadText},
		},
		"wechat": {
			// All rows: binarywang/WxJava, WxCpErrorMsgEnum.java. Alertmanager's notifier renews its token after 42001.
			{statuses: []int{2}, body: wechatError(`-1|42001`), class: Temporary},
			{statuses: []int{2}, body: wechatError(`45009|45033`), class: Throttled},
			{statuses: []int{2}, body: wechatError(`40001|40014|41001`), class: Denied},
			{statuses: []int{2}, body: wechatError(`40003|40013|40056|60020|81013`), class: Permanent},
			{statuses: []int{2}, body: wechatError(`[1-9]\d*`), class: BadContent},
		},
	}
})

var jiraAnonymous = [2]string{"X-Seraph-LoginReason", "AUTHENTICATED_FAILED"}

const jiraAnonymousHint = "Jira did not accept the credentials; renew the API token"

func re(pattern string) *regexp.Regexp { return regexp.MustCompile(pattern) }

func slackError(names string) *regexp.Regexp { return re(`"error":\s*"(` + names + `)"`) }

func wechatError(codes string) *regexp.Regexp { return re(`"errcode":\s*(` + codes + `)\b`) }
