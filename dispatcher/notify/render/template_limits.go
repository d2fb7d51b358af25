package render

import (
	"fmt"
	"iter"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/text/sandbox"
)

// renderer renders a text for the alerts in its data.
type renderer = sandbox.Renderer

// templateUse returns which strings of a configuration field Alertmanager renders.
func templateUse(f reflect.StructField) sandbox.Use {
	switch {
	case IsLiteral(f):
		return sandbox.Literal
	case YAMLKey(f) == "attributes": // of SNS
		return sandbox.KeysAndValues
	default:
		return sandbox.Values
	}
}

// IsLiteral reports whether Alertmanager uses a configuration field literally, even if its value
// looks like a template.
func IsLiteral(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	key := YAMLKey(f)
	isClientConfig := t.Kind() == reflect.Struct &&
		(strings.HasSuffix(t.PkgPath(), "prometheus/common/config") || strings.HasSuffix(t.PkgPath(), "prometheus/sigv4"))
	isCredential := strings.HasPrefix(key, "auth_") || strings.HasSuffix(key, "_token")
	return isClientConfig || isCredential || strings.HasSuffix(key, "_file")
}

// WithLimits returns a copy of rc whose templates run in the sandbox, whose texts are shortened to
// their services' limits, and whose identifiers are trimmed.
func WithLimits(rc amconfig.Receiver) amconfig.Receiver {
	v := reflect.ValueOf(&rc).Elem()
	for f, field := range SetFields(v) {
		service, ok := strings.CutSuffix(YAMLKey(f), "_configs")
		if !ok {
			continue
		}
		t := catalog.Lookup(service)
		list := reflect.ValueOf(sandbox.WrapAll(field.Interface(), templateUse))
		limited := reflect.MakeSlice(list.Type(), list.Len(), list.Len())
		for j := range list.Len() {
			c := list.Index(j)
			limited.Index(j).Set(applyLimits(c, t.LimitsKey(c.Interface()), "", t.Optional))
		}
		field.Set(limited)
	}
	return rc
}

// FitTemplate wraps a template so that its output fits catalog.LimitsOf(service)[path].
func FitTemplate(service, path, text string) string {
	return fmt.Sprintf("{{ %s %q %q %q . }}", fitFunc, service, path, text)
}

// applyLimits returns v with FitTemplate applied to every text that has a limit or is optional, and
// with its identifiers trimmed. path locates v in the service's configuration, as in the keys of
// catalog.Limits. The parts that change are copied.
func applyLimits(v reflect.Value, service, path string, optional []string) reflect.Value {
	if _, ok := catalog.LimitsOf(service)[path]; ok {
		return mapStrings(v, func(text string) string { return FitTemplate(service, path, text) })
	}
	switch v.Kind() {
	case reflect.String:
		if name, _, _ := strings.Cut(path, "."); slices.Contains(optional, name) && strings.Contains(v.String(), "{{") {
			return mapStrings(v, func(text string) string { return FitTemplate(service, path, text) })
		}
		return v
	case reflect.Pointer:
		if v.IsNil() {
			return v
		}
		c := reflect.New(v.Type().Elem())
		c.Elem().Set(applyLimits(v.Elem(), service, path, optional))
		return c
	case reflect.Slice:
		c := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			c.Index(i).Set(applyLimits(v.Index(i), service, path, optional))
		}
		return c
	case reflect.Struct:
		c := reflect.New(v.Type()).Elem()
		c.Set(v)
		for f, field := range SetFields(c) {
			if f.IsExported() && !IsLiteral(f) {
				field.Set(applyLimits(field, service, strings.TrimPrefix(path+"."+f.Name, "."), optional))
			}
			if field.Kind() == reflect.String && identifierKey.MatchString(YAMLKey(f)) {
				field.SetString(trimmed(field.String()))
			}
		}
		return c
	default:
		return v
	}
}

// identifierKey matches the keys of the values that are parsed or looked up, unlike a message's texts.
// Package notify trims incident keys itself, because their wrapped text encrypts data in the ledger.
var identifierKey = regexp.MustCompile(`^(channel|color|device|href|name|phone_number|priority|project|sound|src|style|token|` +
	`user_key|username|(\w+_)?(arn|emoji|id|link|type|url))$`)

// trimmed makes a literal or a wrapped text, which is a single call, omit the white space around its value.
func trimmed(text string) string {
	if strings.HasPrefix(text, "{{") {
		return strings.TrimSuffix(text, "}}") + "| trimSpace }}"
	}
	return strings.TrimSpace(text)
}

// mapStrings returns a copy of v with transform applied to every non-empty string except map keys.
func mapStrings(v reflect.Value, transform func(string) string) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	switch {
	case v.Kind() == reflect.String && v.Len() > 0:
		c.SetString(transform(v.String()))
	case v.Kind() == reflect.Interface && !v.IsNil():
		c.Set(mapStrings(v.Elem(), transform))
	case v.Kind() == reflect.Slice && !v.IsNil():
		c.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		for i := range v.Len() {
			c.Index(i).Set(mapStrings(v.Index(i), transform))
		}
	case v.Kind() == reflect.Map && !v.IsNil():
		c.Set(reflect.MakeMapWithSize(v.Type(), v.Len()))
		for it := v.MapRange(); it.Next(); {
			c.SetMapIndex(it.Key(), mapStrings(it.Value(), transform))
		}
	}
	return c
}

// Prerender returns a copy of an integration's configuration, which must be part of a result of
// WithLimits and have no maps. Each template is replaced with one that only prints what execute
// returned for it.
func Prerender[T any](conf T, execute func(text string) string) T {
	prerender(reflect.ValueOf(&conf).Elem(), execute)
	return conf
}

// prerender modifies v, but copies what v points to.
func prerender(v reflect.Value, execute func(string) string) {
	if v.IsZero() {
		return
	}
	switch v.Kind() {
	case reflect.String:
		if strings.Contains(v.String(), "{{") {
			v.SetString(strings.ReplaceAll(execute(v.String()), "{{", `{{"{{"}}`))
		}
	case reflect.Pointer:
		c := reflect.New(v.Type().Elem())
		c.Elem().Set(v.Elem())
		v.Set(c)
		prerender(v.Elem(), execute)
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.Zero(v.Type()), v))
		for _, item := range v.Seq2() {
			prerender(item, execute)
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() && !IsLiteral(f) && f.Type != reflect.TypeFor[*url.URL]() {
				prerender(field, execute)
			}
		}
	}
}

// SetFields is like v.Fields, but skips those with a zero value. Most are, and describing a field is costly.
func SetFields(v reflect.Value) iter.Seq2[reflect.StructField, reflect.Value] {
	return func(yield func(reflect.StructField, reflect.Value) bool) {
		for i := range v.NumField() {
			if field := v.Field(i); !field.IsZero() && !yield(v.Type().Field(i), field) {
				return
			}
		}
	}
}

// YAMLKey returns the key of a configuration field in YAML.
func YAMLKey(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	return key
}
