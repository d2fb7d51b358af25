package render

import (
	"reflect"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"
)

// A field that Alertmanager renames would silently lose its limit.
func TestLimitedFieldsExist(t *testing.T) {
	configs := make(map[string]reflect.Type)
	receiver := reflect.TypeFor[amconfig.Receiver]()
	for i := range receiver.NumField() {
		if name, ok := strings.CutSuffix(YAMLKey(receiver.Field(i)), "_configs"); ok {
			configs[name] = receiver.Field(i).Type
		}
	}
	for service, fields := range limits {
		name, _, _ := strings.Cut(service, ".")
		for path := range fields {
			if name == "email" && (path == "Subject" || path == "Header") {
				continue // email headers are map entries, not struct fields
			}
			typ := configs[name]
			for _, part := range strings.Split(path, ".") {
				for typ != nil && (typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice) {
					typ = typ.Elem()
				}
				if typ == nil || typ.Kind() != reflect.Struct {
					t.Fatalf("%s has no %s", service, path)
				}
				f, ok := typ.FieldByName(part)
				if !ok {
					t.Fatalf("%s has no %s", service, path)
				}
				typ = f.Type
			}
		}
	}
	for name := range configs {
		if limits[name] == nil && name != "incidentio" { // incident.io has no text fields
			t.Errorf("%s has no limits", name)
		}
	}
}
