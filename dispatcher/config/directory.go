package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// TeamsDir is the directory beside the main file in which an export stores the teams' files.
const TeamsDir = "teams"

// FindMainFile returns the path of the main file in dir. An export keeps the name that the file has on
// the node, so without an alertmanager.yml, it is the only YAML file that has a route.
func FindMainFile(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", fmt.Errorf("read configuration: %w", err)
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == MainFile }) {
		return filepath.Join(dir, MainFile), nil
	}
	var found []string
	for _, e := range entries {
		if isYAMLName(e.Name()) {
			path := filepath.Join(dir, e.Name())
			if raw, err := readNamedFile(path); err == nil && HasRoute(storedText(raw)) {
				found = append(found, path)
			}
		}
	}
	if len(found) != 1 || filepath.Base(dir) == TeamsDir {
		return "", fmt.Errorf("%s has no %s\nHint: name a directory that `tocsin config export` has written, or the main file", dir, MainFile)
	}
	return found[0], nil
}

// isYAMLName reports whether a file has the name of a YAML file, and is not hidden, as those of editors are.
func isYAMLName(name string) bool {
	ext := strings.ToLower(filepath.Ext(name))
	return (ext == ".yml" || ext == ".yaml") && !strings.HasPrefix(name, ".")
}

// ReadTeams returns the teams' files below dir, including empty ones. It skips files of routing tests. It
// refuses a misnamed file, which would otherwise count as removed.
func ReadTeams(dir string) ([]model.ConfigFile, error) {
	entries, err := os.ReadDir(filepath.Join(dir, TeamsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read team files: %w", err)
	}
	var files []model.ConfigFile
	for _, e := range entries {
		if !isYAMLName(e.Name()) {
			continue
		}
		path := filepath.Join(dir, TeamsDir, e.Name())
		team := strings.TrimSuffix(e.Name(), filepath.Ext(e.Name()))
		text, err := ReadFile(path)
		switch {
		case err != nil:
			return nil, fmt.Errorf("read team file: %w", err)
		case strings.HasSuffix(team, ".test") && !HasRoute(text):
		case filepath.Ext(path) != ".yml":
			return nil, Problems{{File: path, Message: "the name of a team's file must end in .yml; rename it to " + team + ".yml"}}
		default:
			files = append(files, model.ConfigFile{Name: team, Text: text})
		}
	}
	return files, nil
}
