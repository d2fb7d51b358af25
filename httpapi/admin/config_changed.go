package admin

import (
	"errors"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/rollout"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
)

// changedFiles describes the files that differ between a version, which may be nil, and its successor. It
// only logs errors, because the change has been made.
func (a *API) changedFiles(from, to *model.ConfigVersion) (all []apitypes.ChangedFile) {
	if from == nil {
		return nil
	}
	names := config.ChangedFiles(from, to)
	parts, partsErr := config.ChangedParts(from, to)
	last, historyErr := rollout.LastChanges(a.svc.Versions, from, names)
	if err := errors.Join(partsErr, historyErr); err != nil {
		a.logger.Warn("Failed to describe the changed files", "rev", to.Rev, "err", err)
	}
	for _, name := range names {
		file := apitypes.ChangedFile{File: name, Parts: parts[name]}
		if v := last[name]; v != nil {
			file.Overwrites = new(a.versionSummary(v))
		}
		all = append(all, file)
	}
	return all
}
