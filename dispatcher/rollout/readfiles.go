package rollout

import (
	"log/slog"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// ReadNew reads and checks the configuration at path before it first runs. Every file that it names
// must exist, and settings that are valid but cannot work are logged as warnings. Files that path
// does not provide, such as those of teams, are taken from active, which may be nil.
func ReadNew(path string, active *model.ConfigVersion, load config.Options, log *slog.Logger) (*model.ConfigVersion, error) {
	v, err := readFiles(path, active, requireFiles(load))
	if err != nil {
		return nil, err
	}
	for _, w := range config.Warnings(path, v.Over(active)) {
		log.Warn("A part of the configuration cannot work", "place", w.Place(), "problem", w.Message)
	}
	return v, nil
}

// readFiles reads the main file at path, its templates and tocsin.yml, and checks them on top of
// active, which may be nil. The error lists every problem with its file, line and column.
func readFiles(path string, active *model.ConfigVersion, load config.Options) (*model.ConfigVersion, error) {
	v, err := config.Bundle(path)
	if err != nil {
		return nil, err
	}
	if err := config.CheckVersion(path, v.Over(active), load).Err(); err != nil {
		return nil, err
	}
	return v, nil
}
