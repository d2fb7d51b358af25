package render

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/notify/mattermost"
	"github.com/prometheus/alertmanager/notify/pagerduty"
	"github.com/prometheus/alertmanager/notify/webhook"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/text/sandbox"
)

// Text is a template in the configuration of an integration.
type Text struct {
	// Path names the field as the limits table does, such as "Fields.Value".
	Path   string
	Source string
	// Secret is set if the text is a key, so that no part of it may be shown.
	Secret bool
	// Replaceable is set if a plain message does not need the template.
	Replaceable bool
	// Destination is set if a plain message would lack a recipient after the template has failed.
	Destination bool
}

// TextsOf returns the templates in conf, which configures an integration of the service, sorted by
// path, except for those that are never rendered. form is set if a webhook's payload is a [Form].
func TextsOf(service string, conf any, form bool) (all []Text) {
	fields := limits[LimitsKey(service, conf)]
	unused := unusedFields(conf)
	eachTemplate(reflect.ValueOf(conf), "", sandbox.Values, func(path string, text reflect.Value) {
		if name, _, _ := strings.Cut(path, "."); slices.Contains(unused, name) {
			return
		}
		f, isLimited := fields[path]
		all = append(all, Text{
			Path: path, Source: text.String(), Secret: text.Type() == reflect.TypeFor[commoncfg.Secret](),
			Replaceable: isLimited, Destination: f.destination,
		})
	})
	if c, ok := conf.(*webhook.WebhookConfig); ok && form {
		entries, _ := c.Payload.(map[any]any)
		for key, value := range entries {
			if i := slices.IndexFunc(all, func(t Text) bool { return t.Source == value }); i >= 0 && formField(fmt.Sprint(key)).destination {
				all[i].Destination = true
			}
		}
	}
	slices.SortFunc(all, func(a, b Text) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.Source, b.Source))
	})
	return all
}

// unusedFields returns the fields of conf that Alertmanager's notifier ignores, given its other fields.
func unusedFields(conf any) []string {
	switch c := conf.(type) {
	case *pagerduty.PagerdutyConfig:
		if c.ServiceKey != "" || c.ServiceKeyFile != "" { // version 1 of the API
			return []string{"RoutingKey", "Source", "Severity", "Class", "Component", "Group", "Images", "Links"}
		}
	case *mattermost.MattermostConfig:
		if len(c.Attachments) > 0 { // they replace the attachment that these fields describe
			return []string{
				"Fallback", "Color", "Pretext", "AuthorName", "AuthorLink", "AuthorIcon", "Title", "TitleLink",
				"Fields", "ThumbURL", "Footer", "FooterIcon", "ImageURL",
			}
		}
	}
	return nil
}

// KeyOf returns the YAML key of a field of conf that has the template text, or "". conf may be nil.
func KeyOf(conf any, text string) (key string) {
	eachTemplate(reflect.ValueOf(conf), "", sandbox.Values, func(path string, found reflect.Value) {
		if found.String() == text {
			name, _, _ := strings.Cut(path, ".")
			f, _ := reflect.TypeOf(conf).Elem().FieldByName(name)
			key = cmp.Or(key, YAMLKey(f))
		}
	})
	return key
}

// eachTemplate visits the strings in v that Alertmanager renders and that have an action.
func eachTemplate(v reflect.Value, path string, use sandbox.Use, visit func(path string, text reflect.Value)) {
	switch v.Kind() {
	case reflect.String:
		if strings.Contains(v.String(), "{{") {
			visit(path, v)
		}
	case reflect.Pointer:
		eachTemplate(v.Elem(), path, use, visit)
	case reflect.Interface: // the keys of a free-form value are templates too
		eachTemplate(v.Elem(), path, sandbox.KeysAndValues, visit)
	case reflect.Slice:
		for _, item := range v.Seq2() {
			eachTemplate(item, path, use, visit)
		}
	case reflect.Map:
		for key, item := range v.Seq2() {
			if use == sandbox.KeysAndValues {
				eachTemplate(key, path, use, visit)
			}
			eachTemplate(item, path, use, visit)
		}
	case reflect.Struct:
		for f, value := range SetFields(v) {
			if use := templateUse(f); f.IsExported() && use != sandbox.Literal && f.Type != reflect.TypeFor[*url.URL]() {
				eachTemplate(value, strings.TrimPrefix(path+"."+f.Name, "."), use, visit)
			}
		}
	}
}
