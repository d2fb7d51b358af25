package config

import "tocsin/fsm/model"

// Export returns the text that Alertmanager's parser receives for the main file of v. The error is
// a Problems if the version is invalid.
func Export(v *model.ConfigVersion) ([]byte, error) {
	c := newChecker(MainFile, v.YAML)
	if ps := c.result(); len(ps) > 0 {
		return nil, ps
	}
	return c.walker.doc.text, nil
}

// EntryProblems saves a test the cost of building a large version.
func EntryProblems(name string, v *model.ConfigVersion, o Options) Problems {
	return entryProblems(name, v, o, parseOnce(v.YAML))
}
