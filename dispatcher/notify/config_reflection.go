package notify

import (
	"net/http"
	"reflect"
	"strings"
	"unsafe"

	amconfig "github.com/prometheus/alertmanager/config"
	upstream "github.com/prometheus/alertmanager/notify"
	commoncfg "github.com/prometheus/common/config"
)

// withOnly returns a copy of rc that has only the given integration.
func withOnly(rc amconfig.Receiver, name string, index int) amconfig.Receiver {
	single := amconfig.Receiver{Name: rc.Name}
	v := reflect.ValueOf(rc)
	for f := range v.NumField() {
		if yamlKey(v.Type().Field(f)) == name+"_configs" {
			reflect.ValueOf(&single).Elem().Field(f).Set(v.Field(f).Slice(index, index+1))
		}
	}
	return single
}

// configOf returns the configuration of one integration, such as webhook_configs[index] for
// "webhook". It returns nil if there is no such integration.
func configOf(rc amconfig.Receiver, name string, index int) any {
	v := reflect.ValueOf(rc)
	for f := range v.Type().NumField() {
		if yamlKey(v.Type().Field(f)) == name+"_configs" && index < v.Field(f).Len() {
			return v.Field(f).Index(index).Interface()
		}
	}
	return nil
}

func yamlKey(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	return key
}

// clientOf returns the HTTP client inside one of Alertmanager's notifiers, or nil.
//
// Retries depend on the response's status and Retry-After header. The notifiers expose neither, and
// accept no client or round tripper, only options for dialing and TLS. So clientOf reads their
// private fields, by name and type. If Alertmanager changes those fields, clientOf returns nil, the
// integration behaves as in Alertmanager, and a test fails.
func clientOf(i upstream.Integration) *http.Client {
	v := reflect.ValueOf(&i).Elem().FieldByName("notifier")
	if !v.IsValid() {
		return nil
	}
	return searchClient(v, clientDepth)
}

// clientDepth is how many levels of fields searchClient follows. The client belongs either to the
// notifier, or to a bot inside the notifier.
const clientDepth = 2

var httpClientType = reflect.TypeFor[*http.Client]()

func searchClient(v reflect.Value, depth int) *http.Client {
	if !v.CanAddr() {
		return nil
	}
	v = accessible(v)
	for v.Kind() == reflect.Interface && !v.IsNil() {
		v = v.Elem()
	}
	if v.Type() == httpClientType {
		client, _ := v.Interface().(*http.Client)
		return client
	}
	if depth == 0 || v.Kind() != reflect.Pointer || v.IsNil() || v.Elem().Kind() != reflect.Struct {
		return nil
	}
	if f := v.Elem().FieldByName("client"); f.IsValid() {
		return searchClient(f, depth-1)
	}
	return nil
}

// withConfig returns a copy of one of Alertmanager's notifiers that uses conf, which must have the
// type of the notifier's configuration. The copy shares the HTTP client, which the notifiers'
// constructors cannot do.
func withConfig(i upstream.Integration, conf any) upstream.Notifier {
	original := accessible(reflect.ValueOf(&i).Elem().FieldByName("notifier")).Elem().Elem()
	c := reflect.New(original.Type())
	c.Elem().Set(original)
	accessible(c.Elem().FieldByName("conf")).Set(reflect.ValueOf(conf))
	return c.Interface().(upstream.Notifier)
}

// accessible returns a readable and settable view of an unexported field.
func accessible(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}

// httpConfigOf returns the http_config of an integration that uses HTTP.
func httpConfigOf(conf any) *commoncfg.HTTPClientConfig {
	return reflect.ValueOf(conf).Elem().FieldByName("HTTPConfig").Interface().(*commoncfg.HTTPClientConfig)
}
