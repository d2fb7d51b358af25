package rollout

import (
	"log/slog"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// ReadNew reads and checks the configuration in files, as a candidate for a new version. Every file
// that the configuration refers to must exist. Settings that are valid but cannot work are logged
// as warnings. For the check, parts that are not on disk, such as team files, are taken from the
// active version, which may be nil.
func ReadNew(files config.Paths, active *model.ConfigVersion, load config.Options, log *slog.Logger) (*model.ConfigVersion, error) {
	v, err := readFiles(files, active, requireFiles(load))
	if err != nil {
		return nil, err
	}
	for _, w := range files.Warnings(v.Over(active)) {
		log.Warn("A part of the configuration cannot work", "place", w.Place(), "problem", w.Message)
	}
	return v, nil
}

// readFiles reads the main file, its templates and tocsin.yml. It checks them together with
// the remaining files of the active version, which may be nil. The error lists every problem with
// its file, line and column.
func readFiles(files config.Paths, active *model.ConfigVersion, load config.Options) (*model.ConfigVersion, error) {
	v, err := files.Bundle()
	if err != nil {
		return nil, err
	}
	if active != nil {
		v = config.WithoutStarter(v)
	}
	if err := files.Check(v.Over(active), load).Err(); err != nil {
		return nil, err
	}
	return v, nil
}
