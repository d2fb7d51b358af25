package ui

import (
	"html/template"
	"io/fs"
	"regexp"
)

var indentation = regexp.MustCompile(`(?m)^ +`)

// mustParse parses templates in ./web. Each is named after its path, and a later file's definitions
// replace an earlier one's. It panics on an error, which is safe because the files are embedded, and
// the tests render every view.
//
// It removes the indentation, which would add a tenth to a compressed page. Line breaks stay, so the
// page looks the same, and errors have the right line number. It adds the token to each form.
func mustParse(funcs template.FuncMap, files ...string) *template.Template {
	t := template.New("").Funcs(funcs)
	for _, file := range files {
		text, err := fs.ReadFile(web, file)
		if err != nil {
			panic(err)
		}
		template.Must(t.New(file).Parse(addTokenFields(indentation.ReplaceAllString(string(text), ""))))
	}
	return t
}
