package apitypes

import "tocsin/fsm/model"

// ConfigVersion is a version of the configuration, with secrets masked. Listings omit the files.
type ConfigVersion struct {
	Rev     uint64     `json:"rev"`
	Hash    string     `json:"hash"`
	Active  bool       `json:"active"`
	Author  string     `json:"author,omitempty"`
	Comment string     `json:"comment,omitempty"`
	At      model.Time `json:"at,omitzero"`
	// Unchanged is set if a proposal equals the active version, so no version was created.
	Unchanged bool `json:"unchanged,omitempty"`
	// FileWarnings lists settings that are valid but cannot work, such as an undeliverable email
	// address. Only POST /config sets it.
	FileWarnings model.ConfigProblems `json:"file_warnings,omitempty"`
	// Changed lists the files that differ from the predecessor. Only POST /config sets it.
	Changed []ChangedFile `json:"changed,omitempty"`
	// ConfigEffects compares the version with its predecessor. Only POST /config sets it.
	ConfigEffects
	// DifferingFile is set if the responding node's configuration file has a change that has not
	// been applied. It holds the file's path. Only GET /config sets it.
	DifferingFile string `json:"differing_file,omitempty"`
	// ReloadFailed is set if the responding node's last reload has failed. Only GET /config sets it.
	ReloadFailed bool `json:"reload_failed,omitempty"`
	// YAML is the text of alertmanager.yml.
	YAML      string `json:"yaml,omitempty"`
	Templates []File `json:"templates,omitempty"`
	// Tocsin is the text of tocsin.yml.
	Tocsin string `json:"tocsin,omitempty"`
	// Teams holds the team files. Each file's Name is the name of its team.
	Teams []File `json:"teams,omitempty"`
}

// ChangedFile is a file that a version has added, edited or removed.
type ChangedFile struct {
	File string `json:"file"`
	// Parts names the top-level keys and the receivers that differ.
	Parts []string `json:"parts,omitempty"`
	// Overwrites is the version that had last changed the file, if the history still has it.
	Overwrites *ConfigVersion `json:"overwrites,omitempty"`
}

// ConfigEffects lists the effects of a change that are easy to overlook.
type ConfigEffects struct {
	// Removed names the files and settings that the change removed.
	Removed []string `json:"removed,omitempty"`
	// AccessWarnings describes how the change opens the API or rejects alerts.
	AccessWarnings []string `json:"access_warnings,omitempty"`
}

// File is a template or team file.
type File struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// ConfigFiles is the response of GET /config/export. It holds the original bytes of a version,
// including its secrets.
type ConfigFiles struct {
	Rev uint64 `json:"rev"`
	// MainFile is the name that the main file has on the responding node, without its directory.
	MainFile string `json:"main_file"`
	// Dir is the absolute path of that directory.
	Dir       string         `json:"dir"`
	Main      []byte         `json:"main"`
	Templates []OriginalFile `json:"templates,omitempty"`
	Tocsin    []byte         `json:"tocsin,omitempty"`
	// Teams holds the team files. Each file's Name is the name of its team.
	Teams []OriginalFile `json:"teams,omitempty"`
	// API says how clients reach the responding node, such as "HTTPS on :9093".
	API string `json:"api,omitempty"`
}

// OriginalFile is like File, but its content need not be valid UTF-8.
type OriginalFile struct {
	Name    string `json:"name"`
	Content []byte `json:"content"`
}

// ConfigDiff is the response of GET /config/diff. From and To are version numbers.
type ConfigDiff struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	model.ConfigDiff
	// ConfigEffects is set only if To is the active version.
	ConfigEffects
	// FileWarnings lists the parts of To that cannot work, if it is active and the client is an admin.
	FileWarnings model.ConfigProblems `json:"file_warnings,omitempty"`
}

// ConfigProposal is the body of POST /config, /config/check and /config/plan. Omitted files keep
// their current contents.
type ConfigProposal struct {
	// Team, if set, limits the change to that team's file. The file's new contents come from the
	// YAML field, or from version FromRev. If the new contents are empty, the file is removed.
	Team      string `json:"team,omitempty"`
	YAML      string `json:"yaml,omitempty"`
	Templates []File `json:"templates,omitempty"`
	// Tocsin is the text of tocsin.yml. An empty string removes the file.
	Tocsin *string `json:"tocsin,omitempty"`
	// Teams, unless it is nil, holds the files of all teams. Each file's Name is the name of its team.
	Teams   []File `json:"teams,omitzero"`
	Author  string `json:"author,omitempty"`
	Comment string `json:"comment,omitempty"`
	// BaseRev, if not 0, is the version that must be active for the change to apply. With Team, only
	// the team's file must be as in that version.
	BaseRev uint64 `json:"base_rev,omitempty"`
	// FromRev, if not 0, is an older version to apply instead of files.
	FromRev uint64 `json:"from_rev,omitempty"`
	// ChangeAccess allows version FromRev to have a different access block than the active version.
	ChangeAccess bool `json:"change_access,omitempty"`
}

// Version returns a version that has only the files' contents.
func (f *ConfigFiles) Version() *model.ConfigVersion {
	convert := func(from []OriginalFile) (to []model.ConfigFile) {
		for _, file := range from {
			to = append(to, model.ConfigFile{Name: file.Name, Text: file.Content})
		}
		return to
	}
	return &model.ConfigVersion{YAML: f.Main, Templates: convert(f.Templates), Tocsin: f.Tocsin, Teams: convert(f.Teams)}
}
