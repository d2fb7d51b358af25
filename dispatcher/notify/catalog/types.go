package catalog

import (
	"regexp"
	"sync"
	"time"

	"github.com/prometheus/alertmanager/notify/mattermost"
	"github.com/prometheus/alertmanager/notify/pagerduty"
	"github.com/prometheus/alertmanager/notify/sns"
	"github.com/prometheus/alertmanager/notify/telegram"

	"tocsin/dispatcher/notify/response"
	"tocsin/dispatcher/text/markup"
)

// Types has all records, in the order in which Alertmanager builds the integrations of a receiver. Limits
// without a source are taken from Alertmanager. A source of the form owner/name is a repository on GitHub.
var Types = []*Type{{
	Name: "webhook", MayBeSwitch: true,
	Destination: []string{"url", "url_file"},
	Unsandboxed: []string{"URLFile"},
	Optional:    []string{"Payload"},
	// The limit depends on the receiver. 100 KB (Express) and 1 MB (nginx) are common.
	Limits: Limits{"Payload": structuredField(NoLimit, markup.ByteLen)},
}, {
	Name: "email", MayBeSwitch: true,
	Destination: []string{"to"},
	Selectors:   []string{"smarthost"},
	Optional:    []string{"Headers"},
	Limits: Limits{ // they depend on the server
		"HTML":    bodyField(NoLimit, markup.ByteLen).withEscaper(markup.EscapeHTMLLines),
		"Text":    bodyField(NoLimit, markup.ByteLen),
		"Subject": titleField(NoLimit, markup.Runes),
		"Header":  optionalField(NoLimit, markup.ByteLen),
	},
}, {
	Name: "pagerduty", KeepsIncidents: true, AcksIn: "PagerDuty", Timeout: DeduplicatedTimeout,
	Destination:  []string{"url"},
	Selectors:    []string{"routing_key", "routing_key_file", "service_key", "service_key_file"},
	Account:      []string{"routing_key", "service_key"},
	ServiceKeys:  []string{"service_key", "routing_key"},
	IncidentKeys: []string{"RoutingKey", "ServiceKey"},
	Unsandboxed:  []string{"RoutingKeyFile", "ServiceKeyFile"},
	Unused: func(conf any) []string {
		if c := conf.(*pagerduty.PagerdutyConfig); c.ServiceKey == "" && c.ServiceKeyFile == "" {
			return nil
		}
		return []string{"RoutingKey", "Source", "Severity", "Class", "Component", "Group", "Images", "Links"} // in API version 1
	},
	Optional: []string{"Images", "Links", "Details", "Client", "ClientURL"},
	Routing:  []string{"Class", "Component", "Group"},
	Priority: []string{"Severity"},
	Limits: Limits{ // 512 KB in all: https://developer.pagerduty.com/docs/events-API-v2/trigger-events
		"Description": titleField(1024, markup.Runes),
		"Details":     structuredField(500_000, markup.ValueSize),
		"Source":      requiredField(1024, markup.Runes),
		"Severity":    priorityField(8).withSanitizer(pagerdutySeverity),
		"Class":       routingField(1024, markup.Runes),
		"Component":   routingField(1024, markup.Runes),
		"Group":       routingField(1024, markup.Runes),
		"Images.Src":  optionalField(4096, markup.Runes),
		"Links.Href":  optionalField(4096, markup.Runes),
	},
	Responses: []response.Rule{
		// Version 1 of the Events API throttles with 403: PagerDuty/developer-docs.
		{Statuses: []int{403}, PathSuffix: "/create_event.json", Class: response.Throttled},
		// robusta-dev/robusta, issue 571; blockpane/tenderduty, issue 10.
		{Statuses: []int{400}, Body: re(`Invalid routing key|'routing_key'`), Class: response.Permanent},
	},
}, {
	Name: "opsgenie", KeepsIncidents: true, AcksIn: "Opsgenie", UpdatesByPut: true, Timeout: DeduplicatedTimeout,
	Destination:  []string{"api_url"},
	Selectors:    []string{"api_key", "api_key_file", "responders"},
	Account:      []string{"api_key", "responders"},
	IncidentKeys: []string{"APIKey"},
	Unsandboxed:  []string{"APIKeyFile", "Responders"}, // a rendered list of teams is executed again
	Required:     []string{"Responders"},
	Optional:     []string{"UpdateAlerts"},
	Routing:      []string{"Tags", "Entity", "Details"},
	Recipient:    []string{"Responders"},
	Priority:     []string{"Priority"},
	Limits: Limits{ // 20 tags and 10 actions of 50 characters: https://docs.opsgenie.com/docs/alert-api
		"Message":         titleField(130, markup.Runes),
		"Description":     bodyField(15000, markup.Runes),
		"Note":            optionalListField(25000, markup.Runes),
		"Source":          optionalField(100, markup.Runes),
		"Entity":          routingField(512, markup.Runes),
		"Tags":            routingField(1000, markup.Runes),
		"Actions":         optionalField(500, markup.Runes),
		"Responders.Name": structuredField(4000, markup.Runes),
		"Details":         routingField(8000, markup.Runes).sparingly(), // for all details together
		"Priority":        priorityField(2).withSanitizer(opsgeniePriority),
	},
}, {
	Name: "wechat", ReadsBody: true, SerialSends: true, CachesToken: true,
	Destination: []string{"corp_id", "agent_id", "to_user", "to_party", "to_tag"},
	Unsandboxed: []string{"APISecretFile"},
	Limits: Limits{ // https://developer.work.weixin.qq.com/document/path/90236
		"Message": bodyField(2048, markup.ByteLen),
		"ToUser":  DestinationField(),
		"ToParty": DestinationField(),
		"ToTag":   DestinationField(),
	},
	Responses: []response.Rule{ // binarywang/WxJava, WxCpErrorMsgEnum.java
		wechatError(`-1|42001`, response.Temporary), // Alertmanager's notifier renews its token after 42001
		wechatError(`45009|45033`, response.Throttled),
		wechatError(`40001|40014|41001`, response.Denied),
		wechatError(`40003|40013|40056|60020|81013`, response.Permanent),
		wechatError(`[1-9]\d*`, response.BadContent),
	},
}, {
	Name: "slack", ReadsBody: true,
	Destination: []string{"api_url", "api_url_file", "channel"},
	Selectors:   []string{"app_token", "app_token_file"},
	Optional:    []string{"Fields", "Actions", "Username", "Color", "TitleLink", "Footer", "CallbackID", "IconURL", "IconEmoji", "MrkdwnIn"},
	// Slack accepts 40,000 characters (https://docs.slack.dev/changelog/2018-truncating-really-long-messages), but shows
	// less of an attachment: StackStorm/hubot-stackstorm, issue 108; Seldaek/monolog, pull request 1311.
	Limits: Limits{
		"Title":        titleField(1024, markup.Runes).withEscaper(markup.EscapeSlackText).keepingStart(),
		"Text":         bodyField(8000, markup.ByteLen).withOverflow(40000).withEscaper(markup.EscapeSlackText).keepingStart(),
		"MessageText":  optionalListField(40000, markup.Runes).keepingStart(),
		"Pretext":      optionalListField(40000, markup.Runes).keepingStart(),
		"Fallback":     titleField(40000, markup.Runes).withEscaper(markup.EscapeSlackText),
		"Fields.Value": optionalListField(2000, markup.Runes).withOverflow(40000).keepingStart(),
		"Channel":      DestinationField(),
		"ImageURL":     optionalField(4000, markup.Runes),
		"ThumbURL":     optionalField(4000, markup.Runes),
	},
	Responses: []response.Rule{ // slack-ruby/slack-api-ref, methods/chat
		slackError(`ratelimited|rate_limited`, response.Throttled),
		slackError(`internal_error|fatal_error|service_unavailable|request_timeout|team_added_to_org|org_login_required`, response.Temporary),
		slackError(`not_authed|invalid_auth|token_expired|token_revoked|account_inactive`, response.Denied),
		slackError(`channel_not_found|not_in_channel|is_archived|restricted_action\w*|no_permission|(ekm_)?access_denied`, response.Permanent),
		// The others include msg_too_long, and missing_scope, which an optional field may cause.
		slackError(`[^"]+`, response.BadContent),
	},
}, {
	Name: "victorops", KeepsIncidents: true, Timeout: DeduplicatedTimeout,
	Destination:  []string{"api_url", "routing_key"},
	Selectors:    []string{"api_key", "api_key_file"},
	Account:      []string{"api_key"},
	IncidentKeys: []string{"RoutingKey"},
	Optional:     []string{"MonitoringTool"},
	Routing:      []string{"CustomFields"},
	Priority:     []string{"MessageType"},
	Limits: Limits{
		"EntityDisplayName": titleField(1024, markup.Runes),
		"StateMessage":      bodyField(20480, markup.Runes),
		"CustomFields":      routingField(20480, markup.Runes),
	},
}, {
	Name: "pushover", MaxRequests: 2, // for each address: pushover.net/api
	Destination: []string{"user_key", "user_key_file", "device"},
	Unsandboxed: []string{"TokenFile", "UserKeyFile"},
	Optional:    []string{"TTL"},
	Routing:     []string{"Sound"},
	Recipient:   []string{"Device"},
	Priority:    []string{"Priority"},
	Limits: Limits{ // https://pushover.net/api#limits
		"Title":    titleField(250, markup.Runes),
		"Message":  bodyField(1024, markup.Runes),
		"URL":      optionalField(512, markup.Runes),
		"URLTitle": optionalField(100, markup.Runes),
		"Priority": priorityField(2).withSanitizer(pushoverPriority).withSubstitute(pushoverHigh),
		"Sound":    routingField(100, markup.Runes),
		"Device":   routingField(1000, markup.Runes),
	},
	Responses: []response.Rule{
		// Pushover blocks an address that causes many 4xx responses: pushover.net/api.
		{Statuses: []int{4}, Body: re(`"(user|token)":\s*"invalid"`), Class: response.Permanent},
		// pushover.net/api, "Being Friendly to our API".
		{Statuses: []int{5}, Class: response.Temporary, Pause: 5 * time.Second},
	},
}, {
	Name: "sns", ReadsBody: true,
	Destination: []string{"topic_arn", "target_arn", "phone_number"},
	Recipient:   []string{"Attributes"},
	Limits:      snsLimits(bodyField(260_000, markup.ByteLen)),
	Variants:    map[string]Limits{"PhoneNumber": snsLimits(bodyField(1600, markup.ByteLen).sparingly())},
	Variant: func(conf any) string {
		if conf.(*sns.SNSConfig).PhoneNumber == "" {
			return ""
		}
		return "PhoneNumber"
	},
	Responses: []response.Rule{
		// boto/botocore, data/sns/2010-03-31/service-2.json; aws/aws-sdk-go-v2, aws/retry/standard.go.
		{Statuses: []int{4}, Body: re(`<Code>\w*Throttl\w*</Code>`), Class: response.Throttled},
		// boto/botocore, as above.
		{Statuses: []int{400}, Body: re(`<Code>(KMS\w+|EndpointDisabled|PlatformApplicationDisabled)</Code>`), Class: response.Permanent},
		// localstack/localstack, issue 10262.
		{Statuses: []int{400}, Body: re(`Invalid parameter: (TopicArn|TargetArn|PhoneNumber)`), Class: response.Permanent},
		// localstack/localstack, pull request 6938.
		{Statuses: []int{400}, Body: re(`(?i)attribute`), Class: response.BadContent},
		// Subscriptions filter by attributes, so SNS may accept a message without them and pass it to
		// no one: boto/botocore, as above.
		{Statuses: []int{400}, Class: response.BadText},
	},
}, {
	Name: "telegram", ReadsBody: true, SerialSends: true, // it sets its client's token
	Destination: []string{"chat_id", "chat_id_file", "message_thread_id"},
	Selectors:   []string{"bot_token", "bot_token_file"},
	Recipient:   []string{"MessageThreadID"},
	// Telegram counts visible characters (https://core.telegram.org/bots/api#sendmessage), but Alertmanager's
	// notifier also counts the markup of Markdown.
	Limits: Limits{"Message": bodyField(4096, markup.UTF16Units)},
	Variants: map[string]Limits{
		"Markdown":   {"Message": bodyField(4096, markup.UTF16Units).withEscaper(markup.EscapeMarkdown).withCloser(markup.CloseMarkdown)},
		"MarkdownV2": {"Message": bodyField(4096, markup.UTF16Units).withEscaper(markup.EscapeMarkdownV2).withCloser(markup.CloseMarkdown)},
		"HTML":       {"Message": bodyField(4096, markup.TelegramHTMLLen).withCloser(markup.CloseHTML)},
	},
	Variant: func(conf any) string { return conf.(*telegram.TelegramConfig).ParseMode },
	Responses: []response.Rule{
		// tdlib/telegram-bot-api, Client.cpp.
		{Statuses: []int{429}, Body: re(`"retry_after":\s*(?P<seconds>\d{1,9})`), Class: response.Throttled},
		// tucnak/telebot, errors.go.
		{Statuses: []int{400}, Body: re(`chat not found|upgraded to a supergroup|have no rights to send`), Class: response.Permanent},
		// tdlib/telegram-bot-api, Client.cpp; tucnak/telebot, errors.go.
		{Statuses: []int{400}, Body: re(`can't parse entities|message is too long|text is empty`), Class: response.BadText},
	},
}, {
	Name:        "discord",
	Destination: []string{"webhook_url", "webhook_url_file"},
	Optional:    []string{"Username", "AvatarURL"},
	Limits: Limits{ // 6,000 for all embeds: https://discord.com/developers/docs/resources/message#embed-object-embed-limits
		"Title":   titleField(256, markup.Runes),
		"Message": bodyField(4096, markup.Runes),
		"Content": optionalListField(2000, markup.Runes),
	},
}, {
	Name:        "webex",
	Destination: []string{"room_id"},
	Limits:      Limits{"Message": bodyField(7439, markup.ByteLen)},
}, {
	Name: "msteams", ReadsBody: true,
	Destination: []string{"webhook_url", "webhook_url_file"},
	Limits: Limits{ // 28 KB in all, and in practice 20,800 characters of text
		"Title":   titleField(1000, markup.JSONSize),
		"Summary": titleField(1000, markup.JSONSize),
		"Text":    bodyField(20000, markup.JSONSize),
	},
	// A connector responds with 200 even if it fails to pass the message on: learn.microsoft.com,
	// "Rate limiting for connectors".
	Responses: []response.Rule{{Body: re(`endpoint returned HTTP error (?P<status>[45]\d\d)`)}},
}, {
	Name:        "msteamsv2",
	Destination: []string{"webhook_url", "webhook_url_file"},
	// https://learn.microsoft.com/microsoftteams/limits-specifications-teams
	Limits: Limits{"Title": titleField(1000, markup.JSONSize), "Text": bodyField(26000, markup.JSONSize)},
}, {
	Name: "jira", KeepsIncidents: true, ReadsBody: true,
	Destination: []string{"api_url", "project"},
	Selectors:   []string{"issue_type"},
	Priority:    []string{"Priority"},
	Limits: Limits{
		"Summary.Template":     titleField(255, markup.Runes).withSanitizer(markup.WithoutControls),
		"Description.Template": bodyField(32767, markup.Runes),
		"Labels":               routingField(255, markup.Runes).withSanitizer(markup.OneWord),
		"Priority":             priorityField(255),
		"Fields":               structuredField(32767, markup.Runes),
	},
	Responses: []response.Rule{
		// Jira Cloud serves a caller with an expired token as anonymous, and then finds nothing:
		// MrRefactoring/jira.js, issue 418. The 404 for an issue is inferred from that.
		{Statuses: []int{2}, Header: jiraAnonymous, Body: re(`"issues":\s*\[\s*\]`), RealStatus: 401, Hint: jiraAnonymousHint},
		{Statuses: []int{400, 404}, Header: jiraAnonymous, RealStatus: 401, Hint: jiraAnonymousHint},
		// developer.atlassian.com/cloud/jira/platform/change-notice-update-in-simultaneous-transitions-issue-api
		{Statuses: []int{409}, Class: response.Temporary},
	},
}, {
	// It has no text fields. Its notifier omits whole alerts to stay within 512 KB.
	Name: "incidentio", KeepsIncidents: true, Timeout: DeduplicatedTimeout,
	Destination: []string{"url", "url_file"},
	Selectors:   []string{"alert_source_token", "alert_source_token_file", "http_config"},
	Optional:    []string{"Metadata"},
}, {
	Name: "rocketchat", ReadsBody: true,
	Destination: []string{"api_url", "channel"},
	Optional:    []string{"Fields", "Actions", "Color", "TitleLink", "IconURL", "Emoji", "ImageURL", "ThumbURL"},
	Limits: Limits{ // 5,000 is the setting Message_MaxAllowedSize
		"Title":        titleField(1024, markup.Runes),
		"Text":         bodyField(5000, markup.UTF16Units),
		"MessageText":  optionalListField(5000, markup.UTF16Units),
		"Fields.Value": optionalListField(5000, markup.UTF16Units),
	},
	// prometheus/alertmanager, notify/rocketchat. The errors have no documented list.
	Responses: []response.Rule{{Statuses: []int{2}, Body: re(`"success":\s*false`), Class: response.BadContent}},
}, {
	Name:        "mattermost",
	Destination: []string{"webhook_url", "webhook_url_file", "channel"},
	Unused: func(conf any) []string {
		if len(conf.(*mattermost.MattermostConfig).Attachments) == 0 {
			return nil
		}
		return []string{ // the list replaces the attachment that these fields describe
			"Fallback", "Color", "Pretext", "AuthorName", "AuthorLink", "AuthorIcon", "Title", "TitleLink",
			"Fields", "ThumbURL", "Footer", "FooterIcon", "ImageURL",
		}
	},
	Optional: []string{
		"Fields", "Attachments", "Props", "Type", "Username", "Color", "Fallback", "TitleLink", "Footer",
		"FooterIcon", "AuthorName", "AuthorLink", "AuthorIcon", "IconURL", "IconEmoji", "ImageURL", "ThumbURL",
	},
	Priority: []string{"Priority"},
	// Attachments have 760,000 characters in all (https://developers.mattermost.com/integrate/webhooks/incoming/).
	// Alertmanager's notifier truncates a text outside of them to 16,383.
	Limits: Limits{
		"Title":             titleField(1024, markup.Runes),
		"Text":              bodyField(750_000, markup.JSONSize).sparingly(),
		"Pretext":           optionalListField(750_000, markup.JSONSize).sparingly(),
		"Fields.Value":      optionalListField(750_000, markup.JSONSize).sparingly(),
		"Attachments.Text":  optionalListField(750_000, markup.JSONSize).sparingly(),
		"Channel":           DestinationField(),
		"Priority.Priority": priorityField(100).withSanitizer(mattermostPriority),
		"Props.Card":        optionalListField(750_000, markup.JSONSize).sparingly(),
	},
}}

// snsLimits follows https://docs.aws.amazon.com/sns/latest/api/API_Publish.html.
func snsLimits(message Field) Limits {
	return Limits{
		"Subject":    titleField(99, markup.Runes).withSanitizer(markup.WithoutControls),
		"Message":    message,
		"Attributes": structuredField(260_000, markup.ByteLen).withSanitizer(markup.NotEmpty),
	}
}

var jiraAnonymous = [2]string{"X-Seraph-LoginReason", "AUTHENTICATED_FAILED"}

const jiraAnonymousHint = "Jira did not accept the credentials; renew the API token"

func slackError(names string, class response.Class) response.Rule {
	return response.Rule{Statuses: []int{2}, Body: re(`"error":\s*"(` + names + `)"`), Class: class}
}

func wechatError(codes string, class response.Class) response.Rule {
	return response.Rule{Statuses: []int{2}, Body: re(`"errcode":\s*(` + codes + `)\b`), Class: class}
}

// re compiles a pattern when it is first needed, so that commands start quickly.
func re(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
