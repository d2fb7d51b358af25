package sandbox

import (
	"reflect"
	"strconv"
	"strings"
)

// Names of the functions called by a wrapped template.
const (
	textFunc = "tocsin_text"
	// valueFunc is like textFunc, but parses the output as YAML and returns it as JSON.
	valueFunc = "tocsin_value"
	labelFunc = "tocsin_label"
)

// wrapText returns a template that runs the given text in the sandbox. A text without actions is
// returned unchanged. A text that does not parse is still wrapped, because it could become valid
// when it is embedded in a longer template.
func wrapText(text string) string {
	if !strings.Contains(text, "{{") {
		return text
	}
	return callTemplate(textFunc, text)
}

// RouteLabel returns a template that renders the route label called name in the sandbox. The label
// is taken from the data that the template is executed with. Every route label in the data is
// itself a template.
func RouteLabel(name string) string { return callTemplate(labelFunc, name) }

func callTemplate(function, text string) string {
	return "{{ " + function + " " + strconv.Quote(text) + " . }}"
}

// unwrap returns the text inside a wrapped text. It returns any other text unchanged.
func unwrap(text string) (inner string, isValue bool) {
	for _, function := range []string{textFunc, valueFunc} {
		if rest, ok := strings.CutPrefix(text, "{{ "+function+" "); ok {
			if inner, err := strconv.Unquote(strings.TrimSuffix(rest, " . }}")); err == nil {
				return inner, function == valueFunc
			}
		}
	}
	return text, false
}

// Use says which strings of a struct field are templates.
type Use int

const (
	// Values means that all strings are templates, except for map keys.
	Values Use = iota
	// KeysAndValues means that map keys are templates too.
	KeysAndValues
	// Literal means that no string is a template.
	Literal
)

// WrapAll returns a copy of v in which every template string runs in the sandbox. It descends into
// slices, maps and exported fields, and calls useOf for each field. Parts without templates are
// shared with v.
//
// A value of type `any` is free-form: its map keys are templates, and its other strings render as JSON.
// Do not pass such a value to Alertmanager, which would parse the JSON again.
func WrapAll[T any](v T, useOf func(reflect.StructField) Use) T {
	wrapped, _ := wrapper{useOf: useOf}.value(reflect.ValueOf(v))
	out, _ := wrapped.Interface().(T)
	return out
}

type wrapper struct {
	useOf func(reflect.StructField) Use
	// use applies to the field that the wrapper is inside.
	use Use
	// freeForm is set while the wrapper is inside a value of type `any`, and inKey while it is
	// inside a map key.
	freeForm, inKey bool
}

func (w wrapper) value(v reflect.Value) (_ reflect.Value, changed bool) {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	set := func(to, from reflect.Value) {
		if wrapped, ok := w.value(from); ok {
			to.Set(wrapped)
			changed = true
		}
	}
	switch v.Kind() {
	case reflect.String:
		text := wrapText(v.String())
		if w.freeForm && !w.inKey {
			text = callTemplate(valueFunc, v.String())
		}
		out.SetString(text)
		changed = text != v.String()
	case reflect.Interface:
		w.freeForm = true
		if !v.IsNil() {
			set(out, v.Elem())
		}
	case reflect.Pointer:
		if !v.IsNil() {
			out.Set(reflect.New(v.Type().Elem()))
			set(out.Elem(), v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if !w.freeForm && v.Field(i).IsZero() { // most fields are, and have no template
				continue
			}
			f := v.Type().Field(i)
			w.use = w.useOf(f)
			if f.IsExported() && w.use != Literal {
				set(out.Field(i), v.Field(i))
			}
		}
	case reflect.Slice:
		out.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		reflect.Copy(out, v)
		for i := range v.Len() {
			set(out.Index(i), v.Index(i))
		}
	case reflect.Map:
		out.Set(reflect.MakeMap(v.Type()))
		for key, item := range v.Seq2() {
			newKey := false
			if w.freeForm || w.use == KeysAndValues {
				key, newKey = wrapper{useOf: w.useOf, inKey: true}.value(key)
			}
			item, newItem := w.value(item)
			out.SetMapIndex(key, item)
			changed = changed || newKey || newItem
		}
	}
	if !changed {
		return v, false
	}
	return out, true
}
