package model

// ConfigDiff is the difference between two configuration versions.
type ConfigDiff struct {
	// Text is a unified diff of the YAML and template files. Comments are removed, YAML aliases
	// expanded and secrets masked.
	Text string `json:"diff"`
	// Secrets lists the paths of the secrets that differ, which Text cannot show.
	Secrets []string `json:"secrets,omitempty"`
	// Silent is set if the change is cosmetic: the files differ only in comments or formatting. It
	// has nothing to do with silences.
	Silent bool `json:"silent,omitempty"`
}

// Empty reports whether the two versions are equivalent.
func (d *ConfigDiff) Empty() bool { return d.Text == "" && len(d.Secrets) == 0 }
