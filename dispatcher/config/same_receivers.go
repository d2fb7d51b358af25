package config

import (
	"reflect"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/fsm/model"
)

// SameReceivers returns the names of the receivers that a and b define identically, including
// secrets and inherited global settings. The contents of files are not compared. The result is
// empty if either version is nil or invalid.
//
// Comparing integration identities would not be enough, because identities exclude credentials. For
// example, a PagerDuty test service and a production service have the same identity.
func SameReceivers(a, b *model.ConfigVersion) map[string]bool {
	same := make(map[string]bool)
	theirs := receiversOf(b)
	for name, ours := range receiversOf(a) {
		if reflect.DeepEqual(ours, theirs[name]) {
			same[name] = true
		}
	}
	return same
}

func receiversOf(v *model.ConfigVersion) map[string]amconfig.Receiver {
	if v == nil {
		return nil
	}
	c, err := Load(v, Options{Elsewhere: true})
	if err != nil {
		return nil
	}
	byName := make(map[string]amconfig.Receiver)
	for _, r := range c.Upstream.Receivers {
		byName[r.Name] = r
	}
	return byName
}
