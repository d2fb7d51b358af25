package render

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/notify/webhook"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/text/sandbox"
)

// Text is a template in the configuration of an integration.
type Text struct {
	// Path names the field as catalog.Limits does, such as "Fields.Value".
	Path   string
	Source string
	// Secret is set if the text is a key, so that no part of it may be shown.
	Secret bool
	// Required is set for a destination or a key. If such a template fails, the intended recipient
	// gets nothing. If any other template fails, a simpler message is sent.
	Required bool
}

// TextsOf returns the templates in conf, which configures an integration of the service, sorted by
// path, except for those that are never rendered. form is set if a webhook's payload is a [Form].
func TextsOf(service string, conf any, form bool) (all []Text) {
	t := catalog.Lookup(service)
	fields := catalog.LimitsOf(t.LimitsKey(conf))
	var unused []string
	if t.Unused != nil {
		unused = t.Unused(conf)
	}
	eachTemplate(reflect.ValueOf(conf), "", sandbox.Values, func(path string, text reflect.Value) {
		name, _, _ := strings.Cut(path, ".")
		if slices.Contains(unused, name) {
			return
		}
		f, isLimited := fields[path]
		hasFallback := isLimited || slices.Contains(t.Optional, name) || slices.Contains(t.Priority, name)
		all = append(all, Text{
			Path: path, Source: text.String(), Secret: text.Type() == reflect.TypeFor[commoncfg.Secret](),
			Required: f.Destination || slices.Contains(t.Required, name) || !hasFallback,
		})
	})
	if c, ok := conf.(*webhook.WebhookConfig); ok && form {
		entries, _ := c.Payload.(map[any]any)
		for key, value := range entries {
			if i := slices.IndexFunc(all, func(t Text) bool { return t.Source == value }); i >= 0 && formField(fmt.Sprint(key)).Destination {
				all[i].Required = true
			}
		}
	}
	slices.SortFunc(all, func(a, b Text) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.Source, b.Source))
	})
	return all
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
