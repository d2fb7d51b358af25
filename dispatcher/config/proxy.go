package config

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// warnBypassedProxies warns about requests that would not use a configured proxy. As in
// Alertmanager, an http_config replaces the global one entirely, and OAuth 2.0 token requests have
// their own proxy settings. If the proxy is the only way out, such requests fail.
func (w *walker) warnBypassedProxies() {
	const optOut = "or set proxy_from_environment: false to connect directly"
	checkOAuth2 := func(client *yaml.Node) {
		if key, oauth2 := pair(client, "oauth2"); usesProxy(client) && !mentionsProxy(oauth2) && key != nil {
			w.report(key, "token requests do not use the proxy of this http_config; repeat proxy_url under oauth2, "+optOut)
		}
	}
	global := lookup(lookup(w.doc.root, "global"), "http_config")
	checkOAuth2(global)
	for _, receiver := range elements(lookup(w.doc.root, "receivers")) {
		for i := 0; i+1 < len(receiver.Content); i += 2 {
			if _, ok := integrationKey(receiver.Content[i].Value); !ok {
				continue
			}
			for _, integration := range elements(receiver.Content[i+1]) {
				key, client := pair(integration, "http_config")
				if key != nil && client.Kind == yaml.MappingNode && usesProxy(global) && !mentionsProxy(client) {
					w.report(key, "this http_config replaces the global one, so requests do not use its proxy; repeat proxy_url here, "+optOut)
				}
				checkOAuth2(client)
			}
		}
	}
}

func usesProxy(client *yaml.Node) bool {
	url, env := lookup(client, "proxy_url"), lookup(client, "proxy_from_environment")
	return url != nil && url.Value != "" && url.Tag != "!!null" ||
		env != nil && slices.Contains([]string{"true", "yes", "on"}, strings.ToLower(env.Value))
}

// mentionsProxy reports whether an http_config explicitly enables or disables a proxy.
func mentionsProxy(client *yaml.Node) bool {
	return lookup(client, "proxy_url") != nil || lookup(client, "proxy_from_environment") != nil
}
