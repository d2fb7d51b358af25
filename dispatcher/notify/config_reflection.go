package notify

import (
	"reflect"
	"strings"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	commoncfg "github.com/prometheus/common/config"

	"tocsin/dispatcher/notify/render"
	"tocsin/dispatcher/notify/transport"
)

// listFields maps each type of integration to the index of its list among the fields of a receiver.
var listFields = func() map[string]int {
	indexes := make(map[string]int)
	for f := range reflect.TypeFor[amconfig.Receiver]().Fields() {
		if name, ok := strings.CutSuffix(render.YAMLKey(f), "_configs"); ok {
			indexes[name] = f.Index[0]
		}
	}
	return indexes
}()

// withOnly returns a copy of rc that has only the given integration.
func withOnly(rc *amconfig.Receiver, name string, index int) amconfig.Receiver {
	single := amconfig.Receiver{Name: rc.Name}
	f := listFields[name]
	reflect.ValueOf(&single).Elem().Field(f).Set(reflect.ValueOf(rc).Elem().Field(f).Slice(index, index+1))
	return single
}

// configOf returns the configuration of one integration, such as webhook_configs[index] for "webhook".
func configOf(rc *amconfig.Receiver, name string, index int) any {
	return reflect.ValueOf(rc).Elem().Field(listFields[name]).Index(index).Interface()
}

// httpConfigOf returns the http_config of an integration that uses HTTP.
func httpConfigOf(conf any) *commoncfg.HTTPClientConfig {
	return reflect.ValueOf(conf).Elem().FieldByName("HTTPConfig").Interface().(*commoncfg.HTTPClientConfig)
}

// timeoutOf returns the timeout setting of an integration's configuration, or 0 if it has none.
func timeoutOf(conf any) time.Duration {
	field := reflect.ValueOf(conf).Elem().FieldByName("Timeout")
	if !field.IsValid() {
		return 0
	}
	return max(0, time.Duration(field.Int()))
}

// proxySecrets returns the credentials that an integration sends to proxies. conf is the
// integration's configuration; if it has no HTTPConfig field, the result is empty.
func proxySecrets(conf any) transport.Secrets {
	v := reflect.Indirect(reflect.ValueOf(conf))
	if v.Kind() != reflect.Struct || !v.FieldByName("HTTPConfig").IsValid() {
		return nil
	}
	c, _ := v.FieldByName("HTTPConfig").Interface().(*commoncfg.HTTPClientConfig)
	return transport.ProxySecrets(c)
}
