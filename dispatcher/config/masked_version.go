package config

import (
	"context"
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"tocsin/fsm/model"
)

// maskedVersion is a version without its secrets.
type maskedVersion struct {
	label string
	// files maps file names to their masked text.
	files map[string]string
	// secrets maps the path of each masked value to that value, with a hash in place of its text.
	secrets map[string]secret
}

func maskVersion(v *model.ConfigVersion) (maskedVersion, error) {
	masked := maskedVersion{label: "nothing", files: make(map[string]string), secrets: make(map[string]secret)}
	if v == nil {
		return masked, nil
	}
	masked.label = "new"
	if v.Rev != 0 {
		masked.label = "version " + strconv.FormatUint(v.Rev, 10)
	}
	// Masking needs no check, and only templates need the secrets of the main file.
	d, problems := newDocument(MainFile, v.YAML)
	c := &checker{ctx: context.Background(), name: MainFile, parseProblems: problems}
	if d != nil {
		c.walker = newWalker(c.ctx, d)
		if len(v.Templates) > 0 {
			c.walker.findSecrets(configType)
		}
	}
	c.readExtensions(v.Tocsin)
	if c.walker == nil || c.extWalker == nil && !isBlank(v.Tocsin) {
		return masked, c.parseProblems
	}
	// Redact templates too, because they may repeat a secret from the YAML files.
	for _, t := range v.Templates {
		masked.files[t.Name] = c.redact(string(t.Text))
	}
	for _, f := range v.Teams {
		name := TeamFile(f.Name)
		teamChecker := newTeamChecker(context.Background(), name, f.Text)
		if teamChecker.upstream == nil {
			masked.files[name] = "# not shown: it is not valid, so its secrets cannot be found\n"
			masked.secrets[name] = secret{text: string(f.Text)}
			continue
		}
		written, _ := newLimitedDocument(name, f.Text, teamLimits) // without the stand-ins of markGlobalMail
		if err := masked.add(written, configType); err != nil {
			return masked, err
		}
	}
	if c.extWalker != nil {
		if err := masked.add(c.extWalker.doc, extensionsType); err != nil {
			return masked, err
		}
	}
	return masked, masked.add(c.walker.doc, configType)
}

// add adds a document. It masks by position only: replacing a secret's text wherever it occurs would
// spell out a password that is also a name in the file.
func (masked maskedVersion) add(d *document, typ reflect.Type) error {
	root, secrets := maskForView(d.root, typ)
	text, err := encode(root)
	if err != nil {
		return err
	}
	masked.files[d.name] = string(text)
	for _, s := range secrets {
		if d.name != MainFile {
			s.path = d.name + ": " + s.path
		}
		sum := sha256.Sum256([]byte(masked.secrets[s.path].text + s.text)) // a path can have several secrets
		s.text = string(sum[:])
		masked.secrets[s.path] = s
	}
	return nil
}

// MaskedFiles returns the files of a version by name, without comments and secrets, as Compare
// shows them. It returns the same errors as Compare.
func MaskedFiles(v *model.ConfigVersion) (map[string]string, error) {
	masked, err := maskVersion(v)
	return masked.files, err
}

// WithoutTemplateText returns a copy of v in which each template holds only the checksum of its
// text. It returns nil if v is nil. Show this copy to anyone who may not change the templates: they
// can contain keys, which masking does not recognize.
func WithoutTemplateText(v *model.ConfigVersion) *model.ConfigVersion {
	if v == nil {
		return nil
	}
	hidden := *v
	hidden.Templates = slices.Clone(v.Templates)
	for i, t := range hidden.Templates {
		hidden.Templates[i].Text = fmt.Appendf(nil, "{{/* Shown only to admins. SHA-256: %x */}}\n", sha256.Sum256(t.Text))
	}
	return &hidden
}
