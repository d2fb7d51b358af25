package config

import (
	"cmp"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	"gopkg.in/yaml.v3"
)

// reservedPrefix starts the names of the route labels that Tocsin itself passes to templates.
const reservedPrefix = "tocsin_"

// checkReservedLabels reports route labels with a reserved name in the subtree of r. at is the node
// of r.
func (w *walker) checkReservedLabels(r *amconfig.Route, at *yaml.Node) {
	for name := range r.Labels {
		if strings.HasPrefix(string(name), reservedPrefix) {
			key, _ := pair(lookup(at, "labels"), string(name))
			w.report(cmp.Or(key, at), "route labels that start with %s are reserved; rename %s", reservedPrefix, name)
		}
	}
	for i, child := range r.Routes {
		w.checkReservedLabels(child, entry(at, "routes", i))
	}
}
