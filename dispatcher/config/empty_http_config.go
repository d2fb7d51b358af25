package config

import (
	"reflect"

	amconfig "github.com/prometheus/alertmanager/config"
	commoncfg "github.com/prometheus/common/config"
)

// restoreDefaultHTTPConfig makes an empty global http_config mean the same as none. The key is left
// over when its last setting is commented out. Alertmanager's parser passes nil on to the
// integrations, and their notifiers would panic.
func restoreDefaultHTTPConfig(c *amconfig.Config) {
	c.Global.HTTPConfig = new(commoncfg.DefaultHTTPClientConfig)
	for _, rc := range c.Receivers {
		for in := range integrationsOf(rc, nil) {
			if f := reflect.ValueOf(in.conf).Elem().FieldByName("HTTPConfig"); f.IsValid() && f.IsNil() {
				f.Set(reflect.ValueOf(c.Global.HTTPConfig))
			}
		}
	}
}

// reportEmptyHTTPConfig reports an empty global http_config in a file that has failed to parse. With
// a Slack or Teams integration, the key makes the parser itself panic, which names no cause.
func (w *walker) reportEmptyHTTPConfig() {
	global := lookup(w.doc.root, "global")
	if key, value := pair(global, "http_config"); value != nil && isNull(value) {
		w.report(key, "http_config is empty; remove this line")
		w.discard(global)
	}
}
