package rollout

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"tocsin/fsm/model"
)

// The indexes of a site's files.
const (
	mainFile = iota
	extensionsFile
	firstTemplate
	// optionalTemplate is added and deleted.
	optionalTemplate
)

var fileNames = [...]string{"alertmanager.yml", "tocsin.yml", "a.tmpl", "b.tmpl"}

// fileSet holds the contents of all files.
type fileSet [len(fileNames)]document

// document is the content of one file. The file is missing if it has no changes.
type document struct {
	// changes lists the changes that the file contains, oldest first. Each has a unique number.
	changes []int
	// anonymous is the value of access.anonymous. It applies only to tocsin.yml.
	anonymous string
}

func (d document) String() string { return fmt.Sprint(d.changes) + d.anonymous }

func (d document) exists() bool { return len(d.changes) > 0 }

func (d document) equal(other document) bool { return d.String() == other.String() }

func (d document) with(change int) document {
	d.changes = append(slices.Clip(d.changes), change)
	return d
}

func (d document) includes(other document) bool {
	return !slices.ContainsFunc(other.changes, func(c int) bool { return !slices.Contains(d.changes, c) })
}

// unit describes the files that a reload applies together with the given one.
func (f fileSet) unit(file int) string {
	if file == extensionsFile {
		return fmt.Sprint(f[file])
	}
	return fmt.Sprint(f[mainFile], f[firstTemplate:])
}

// text returns the text of d, and remembers its content. A setting holds the last change, so that no
// two texts differ only in their comments.
func (s *site) text(file int, d document) []byte {
	if !d.exists() {
		return nil
	}
	last := slices.Max(d.changes)
	text := fmt.Sprintf("# changes: %v\n", d.changes)
	switch file {
	case mainFile:
		text += fmt.Sprintf("templates: ['%s']\nroute: {receiver: a, group_wait: %ds}\nreceivers: [{name: a}]\n",
			filepath.Join(s.templateDir, "*.tmpl"), last)
	case extensionsFile:
		text += fmt.Sprintf("receivers: {a: {limit: {messages: %d, per: 1m}}}\n", last)
		if d.anonymous != "" {
			text += "access: {anonymous: " + d.anonymous + "}\n"
		}
	}
	s.documents[text] = d
	return []byte(text)
}

// nameOf returns the name of a file in a version.
func (s *site) nameOf(file int) string {
	if file >= firstTemplate {
		return filepath.Join(s.templateDir, fileNames[file])
	}
	return fileNames[file]
}

func (s *site) pathOf(n *testNode, file int) string {
	dir := filepath.Dir(n.file)
	if file >= firstTemplate {
		dir = cmp.Or(s.templateDir, dir)
	}
	return filepath.Join(dir, fileNames[file])
}

// write writes one file of n, and reports whether that has changed the file.
func (s *site) write(n *testNode, file int, d document) bool {
	if s.read(n, file).equal(d) {
		return false
	}
	s.note("write %v to %s of %s", d, fileNames[file], s.name(n))
	var err error
	if d.exists() {
		err = os.WriteFile(s.pathOf(n, file), s.text(file, d), 0o600)
	} else {
		err = os.Remove(s.pathOf(n, file))
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return true
}

func (s *site) writeAll(n *testNode, files fileSet) {
	for file, d := range files {
		s.write(n, file, d)
	}
}

func (s *site) read(n *testNode, file int) document {
	text, _ := os.ReadFile(s.pathOf(n, file)) // the file may be missing
	return s.documents[string(text)]
}

func (s *site) filesOf(n *testNode) (files fileSet) {
	for file := range files {
		files[file] = s.read(n, file)
	}
	return files
}

func (s *site) documentsOf(v *model.ConfigVersion) fileSet {
	files := fileSet{s.documents[string(v.YAML)], s.documents[string(v.Tocsin)]}
	for _, t := range v.Templates {
		files[slices.Index(fileNames[:], filepath.Base(t.Name))] = s.documents[string(t.Text)]
	}
	return files
}

// mainAndTemplates returns a version that has the main file and the templates of files.
func (s *site) mainAndTemplates(files fileSet) *model.ConfigVersion {
	v := &model.ConfigVersion{YAML: s.text(mainFile, files[mainFile])}
	for file := firstTemplate; file < len(files); file++ {
		if files[file].exists() {
			v.Templates = append(v.Templates, model.ConfigFile{Name: s.nameOf(file), Text: s.text(file, files[file])})
		}
	}
	return v
}
