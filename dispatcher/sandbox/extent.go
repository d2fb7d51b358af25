package sandbox

import (
	"reflect"

	"github.com/prometheus/alertmanager/template"
)

// extent is the size of a value when it is printed. It can far exceed the value's memory. For
// example, a list that contains the same inner list twice stores it once, but prints it twice.
type extent struct {
	bytes int
	// values counts the strings and numbers, each of which printf can pad.
	values int
}

// valueBytes is charged for each value, so that empty strings are not free.
const valueBytes = 16

func (e *extent) add(o extent) {
	e.bytes += o.bytes
	e.values += o.values
}

func (e *extent) addStrings(all ...string) {
	for _, s := range all {
		e.add(extent{valueBytes + len(s), 1})
	}
}

func (e *extent) addPairs(all ...template.KV) {
	for _, kv := range all {
		for name, value := range kv {
			e.addStrings(name, value)
		}
	}
}

func (e *extent) addAlerts(all ...template.Alert) {
	for i := range all {
		a := &all[i]
		e.addStrings(a.Status, a.GeneratorURL, a.Fingerprint)
		e.addPairs(a.Labels, a.Annotations)
		e.add(extent{128, 8}) // StartsAt and EndsAt
	}
}

func dataExtent(d *template.Data) (e extent) {
	e.addStrings(d.Receiver, d.Status, d.NotificationReason, d.ExternalURL)
	e.addPairs(d.GroupLabels, d.CommonLabels, d.CommonAnnotations, d.RouteLabels)
	e.addAlerts(d.Alerts...)
	return e
}

// measure adds the extent of v to e. It fails as soon as e is too large to be printed.
func (x *execution) measure(e *extent, v any) error {
	const valuesPerStep = 8
	before := e.values
	switch v := v.(type) {
	case string:
		e.addStrings(v)
	case []string:
		e.addStrings(v...)
	case template.Strings:
		e.addStrings(v...)
	case template.KV:
		e.addPairs(v)
	case template.Pair:
		e.addStrings(v.Name, v.Value)
	case template.Pairs:
		for _, p := range v {
			e.addStrings(p.Name, p.Value)
		}
	case template.Alert:
		e.addAlerts(v)
	case []template.Alert:
		e.addAlerts(v...)
	case template.Alerts:
		e.addAlerts(v...)
	case *template.Data:
		e.add(x.budget.dataSize)
		before = e.values // measured when the budget was created
	case []any:
		e.addStrings("")
		for _, item := range v {
			if err := x.measure(e, item); err != nil {
				return err
			}
		}
		before = e.values // the items were already charged
	case map[string]any:
		e.addStrings("")
		for key, item := range v {
			e.addStrings(key)
			if err := x.measure(e, item); err != nil {
				return err
			}
		}
		before = e.values
	default:
		size := shallowSize(reflect.ValueOf(v))
		e.add(extent{4*valueBytes + size, 1 + size/valueBytes})
	}
	if e.bytes > x.budget.memoryLimit {
		return x.checkMemory(e.bytes)
	}
	return x.step(1 + (e.values-before)/valuesPerStep)
}

// shallowSize returns the memory of v in bytes, excluding the values that v refers to.
func shallowSize(v reflect.Value) int {
	switch v.Kind() {
	case reflect.String:
		return v.Len()
	case reflect.Slice:
		return v.Len() * int(v.Type().Elem().Size())
	case reflect.Map:
		return v.Len() * 4 * valueBytes
	case reflect.Interface:
		return shallowSize(v.Elem())
	default:
		return 0
	}
}

// comparedSize returns the bytes that are read to compare or hash v. For a map, it counts the keys.
func comparedSize(v reflect.Value) int {
	if !v.IsValid() {
		return 0
	}
	var e extent
	switch v := v.Interface().(type) {
	case template.Pair:
		e.addStrings(v.Name, v.Value)
	case []string:
		e.addStrings(v...)
	case template.Strings:
		e.addStrings(v...)
	case template.KV:
		for key := range v {
			e.addStrings(key)
		}
	case map[string]any:
		for key := range v {
			e.addStrings(key)
		}
	default:
		if s := reflect.ValueOf(v); s.Kind() == reflect.String {
			return s.Len()
		}
	}
	return e.bytes
}
