package config

import (
	"fmt"
	"reflect"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/render"
)

// A preview is rendered from settings that lack what views hide. A search of the finished message would not do: it
// would miss a short, encoded or truncated secret, and blank an alert's text that equals a constant.

// maskForPreview returns a copy of rc in which a stand-in replaces each part of a message's settings that
// maskForView hides. Templates keep their actions.
func maskForPreview(rc amconfig.Receiver) amconfig.Receiver {
	var m previewMasker
	for f, list := range render.SetFields(reflect.ValueOf(&rc).Elem()) {
		if _, ok := integrationKey(render.YAMLKey(f)); ok {
			list.Set(m.value(list, maskPosition{}))
		}
	}
	return rc
}

type previewMasker struct{ standIns int }

// standIn returns a different word each time, because it may become a key when a template's output is parsed as YAML.
func (m *previewMasker) standIn() string {
	m.standIns++
	return notify.StandIn(m.standIns)
}

// value returns a masked copy of v.
func (m *previewMasker) value(v reflect.Value, pos maskPosition) reflect.Value {
	t := v.Type()
	if v.IsZero() || isURL(t) { // the URL of a request is masked when it is recorded
		return v
	}
	c := reflect.New(t).Elem()
	c.Set(v)
	switch t.Kind() {
	case reflect.String:
		if isSecret(t) {
			pos.exposure = showNothing
		}
		c.SetString(m.text(v.String(), pos.exposure))
	case reflect.Interface:
		c.Set(m.freeForm(v.Elem()))
	case reflect.Pointer:
		c.Set(reflect.New(t.Elem()))
		c.Elem().Set(m.value(v.Elem(), pos))
	case reflect.Slice:
		c.Set(reflect.MakeSlice(t, v.Len(), v.Len()))
		for i := range v.Len() {
			c.Index(i).Set(m.value(v.Index(i), pos))
		}
	case reflect.Map:
		c.Set(reflect.MakeMap(t))
		for key, item := range v.Seq2() {
			c.SetMapIndex(key, m.value(item, maskPosition{exposure: exposureOf(t, pos, fmt.Sprint(key))}))
		}
	case reflect.Struct:
		if t.Name() == "HostPort" { // it is written as one value, which views show
			break
		}
		for f, field := range render.SetFields(c) {
			if key := render.YAMLKey(f); f.IsExported() && !render.IsLiteral(f) {
				field.Set(m.value(field, maskPosition{key: key, exposure: exposureOf(t, pos, key)}))
			}
		}
	}
	return c
}

// freeForm returns a masked copy of a value that may have any type, such as a part of a webhook's payload.
func (m *previewMasker) freeForm(v reflect.Value) reflect.Value {
	switch v.Kind() {
	case reflect.String, reflect.Bool, reflect.Slice, reflect.Map:
		return m.value(v, maskPosition{})
	default: // a number may be a PIN
		return reflect.ValueOf(m.standIn())
	}
}
