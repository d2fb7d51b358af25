package config

import "tocsin/fsm/model"

// StarterExtensions is the tocsin.yml that `tocsin install` creates. If you change it after a
// release, WithoutStarter must still recognize the old text, which remains on installed machines.
const StarterExtensions = `# Tocsin's own settings, such as escalations and heartbeats; see ` + "`tocsin help tocsin-yml`" + `.
# Until you edit this file, it applies only to a new cluster.

# Notifications say what is broken and where, and link to the alerts; see ` + "`tocsin help templates`" + `.
# For Alertmanager's default templates, write "messages: alertmanager".
messages: tocsin
# time_zone: Europe/Berlin
`

// WithoutStarter returns v without its tocsin.yml if that is the unedited StarterExtensions, and
// otherwise v itself. Use it for files that are applied to an existing cluster. On a machine that
// was added later, the starter file would otherwise replace the cluster's tocsin.yml, including its
// access block.
func WithoutStarter(v *model.ConfigVersion) *model.ConfigVersion {
	if string(v.Tocsin) != StarterExtensions {
		return v
	}
	v = new(*v)
	v.Tocsin = nil
	v.SHA256 = v.Sum()
	return v
}
