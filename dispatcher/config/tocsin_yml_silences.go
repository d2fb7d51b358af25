package config

import (
	"time"

	"gopkg.in/yaml.v3"
)

// SilenceLimits restricts the silences of everyone but admins; see silence.Limits.
type SilenceLimits struct {
	MaxDuration   time.Duration `yaml:"max_duration"`
	RequireLabels []string      `yaml:"require_labels"`
}

// silenceLimits returns the settings under the key silences.
func (r *extensionsReader) silenceLimits(root *yaml.Node) (l SilenceLimits) {
	n := r.optional(root, "silences")
	if n == nil {
		return l
	}
	l.MaxDuration = r.duration(r.optional(n, "max_duration"), 0)
	for _, name := range r.items(n, "require_labels", maxLabels) {
		l.RequireLabels = append(l.RequireLabels, r.label(name))
	}
	return l
}
