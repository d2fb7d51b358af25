package render

import (
	"encoding/json"
	"errors"
	"reflect"
)

// ValueRenderer renders free-form values whose strings sandbox.WrapAll has wrapped.
type ValueRenderer struct {
	// Render executes one text.
	Render func(text string) (string, error)
	// Lenient replaces a failing string with null, and omits a map entry whose key fails.
	Lenient bool
}

// Encode renders v as JSON. It returns a pointer, because Alertmanager's notifiers pass a pointer
// on unchanged, but copy a slice.
func (r ValueRenderer) Encode(v any) (*json.RawMessage, error) {
	rendered, err := r.value(v)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(rendered)
	if err != nil {
		return nil, err
	}
	if !json.Valid(encoded) { // the request's encoder has the same limit
		return nil, errors.New("the value is nested too deeply")
	}
	return new(json.RawMessage(encoded)), nil
}

// value returns a copy of v with its keys rendered, and with JSON in place of its strings. Like
// Alertmanager, it drops the map entries whose keys are not strings.
func (r ValueRenderer) value(v any) (_ any, err error) {
	if f, ok := v.(Form); ok {
		return f.render(r.Render)
	}
	switch in := reflect.ValueOf(v); in.Kind() {
	case reflect.String:
		encoded, err := r.Render(in.String())
		if err != nil && r.Lenient {
			return json.RawMessage("null"), nil
		}
		return json.RawMessage(encoded), err
	case reflect.Slice:
		items := make([]any, in.Len())
		for i := range items {
			if items[i], err = r.value(in.Index(i).Interface()); err != nil {
				return nil, err
			}
		}
		return items, nil
	case reflect.Map:
		entries := make(map[string]any, in.Len())
		for k, item := range in.Seq2() {
			key, ok := k.Interface().(string)
			if !ok {
				continue
			}
			key, err = r.Render(key)
			if err != nil && r.Lenient {
				continue
			} else if err != nil {
				return nil, err
			}
			if entries[key], err = r.value(item.Interface()); err != nil {
				return nil, err
			}
		}
		return entries, nil
	default:
		return v, nil
	}
}
