package rollout

import (
	"context"
	"crypto/sha256"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// The main file and its templates are applied together, and share one checksum, but they grow old one by one. A new
// template would make the old files beside it look deployed, and so bring back old routes. To tell those files apart,
// the record of overruled texts also lists each on its own.
//
// Old files block only a change of templates. Templates change rarely, so an old one that blocked a new main file would
// keep every later route from paging.

// maxRecordedSums keeps the record within model.MaxRecordBytes, however many templates there are.
const maxRecordedSums = 1024

// singleFile is one file, whereas a [localFile] can be the main file with all its templates.
type singleFile struct {
	name string
	// sum covers the name and the text, and ignores the comments and layout of YAML. A missing file counts as empty.
	sum [32]byte
}

// textOf returns the text of the main file, tocsin.yml or a template in v, or nil if v lacks that file.
func textOf(v *model.ConfigVersion, name string) []byte {
	switch name {
	case config.MainFile:
		return v.YAML
	case config.ExtensionsFile:
		return v.Tocsin
	}
	if i := slices.IndexFunc(v.Templates, func(t model.ConfigFile) bool { return t.Name == name }); i >= 0 {
		return v.Templates[i].Text
	}
	return nil
}

func isTemplate(name string) bool { return name != config.MainFile && name != config.ExtensionsFile }

func singleFileOf(v *model.ConfigVersion, name string) singleFile {
	text := textOf(v, name)
	if !isTemplate(name) {
		settings := settingsSums(&model.ConfigVersion{YAML: text}).Main
		text = settings[:]
	}
	return singleFile{name, sha256.Sum256(slices.Concat([]byte(name), []byte{0}, text))}
}

// differingFiles returns the files that content would change in active, other than in comments and layout.
func differingFiles(active, content *model.ConfigVersion) (files []singleFile) {
	for _, name := range config.ChangedFiles(active, content.Over(active)) {
		if f := singleFileOf(content, name); f != singleFileOf(active, name) {
			files = append(files, f)
		}
	}
	return files
}

// oldFiles returns the single files of f that were already skipped as old, or that probably came with a new machine.
func (m *Manager) oldFiles(active *model.ConfigVersion, f localFile, state fileState) ([]singleFile, error) {
	recorded, files := m.overruledBy(f).sums, differingFiles(active, f.content)
	if slices.Contains(recorded, f.settingsSum) {
		return files, nil
	}
	history, err := m.History(0)
	if err != nil {
		return nil, err
	}
	old, main := slices.Clone(recorded), singleFileOf(f.content, config.MainFile)
	var earlier []model.ConfigFileSums
	if mayBeLeftover := state == outdated && !m.opts.DeployedFiles; mayBeLeftover {
		if earlier, err = m.retainedSums(active); err != nil {
			return nil, err
		}
		if emptyReason(active, f) != "" {
			old = append(old, main.sum)
		}
	}
	// The history has only shared checksums. So may the record, if an earlier build wrote it, or this node was down. To
	// find the main file in those, combine it with the templates of each version.
	settings := settingsOf(f.content.YAML)
	for _, v := range slices.CompactFunc(history, haveSameTemplates) {
		sum := sumsOf(&model.ConfigVersion{YAML: settings, Templates: v.Templates}).Main
		switch {
		case slices.Contains(recorded, sum):
			for _, file := range differingFiles(active, &model.ConfigVersion{YAML: f.content.YAML, Templates: v.Templates}) {
				old = append(old, file.sum)
			}
		case slices.ContainsFunc(earlier, func(sums model.ConfigFileSums) bool { return sums.Main == sum }):
			old = append(old, main.sum)
		}
	}
	return slices.DeleteFunc(files, func(file singleFile) bool { return !slices.Contains(old, file.sum) }), nil
}

func haveSameTemplates(a, b *model.ConfigVersion) bool {
	return slices.EqualFunc(a.Templates, b.Templates, model.ConfigFile.Equal)
}

// oldFileSearch identifies the inputs of a search for old files, which reads the whole history.
type oldFileSearch struct {
	settingsSum [32]byte
	recordRev   uint64
}

// recordOldFiles adds this node's oldFiles to the record, so that they stay known when a template changes, the history
// moves on, or the machine is replaced. Every node does that for itself, because members report only the shared checksum.
func (m *Manager) recordOldFiles(ctx context.Context, active *model.ConfigVersion) error {
	onDisk, err := m.opts.Files.Bundle()
	if err != nil {
		return nil // reportDrift reports an unreadable file
	}
	f := splitFiles(m.opts.Files, active, onDisk)[0]
	record := m.overruledBy(f)
	search := oldFileSearch{f.settingsSum, record.rev}
	if last := m.searchedForOld.Load(); f.matches || !record.exists || last != nil && *last == search {
		return nil
	}
	old, err := m.oldFiles(active, f, m.files.observe(active, f))
	if err != nil {
		return err
	}
	sums := record.sums
	for _, file := range old {
		if !slices.Contains(sums, file.sum) && (len(sums) < maxRecordedSums || file.name == config.MainFile) {
			sums = append(sums, file.sum)
		}
	}
	if len(sums) == len(record.sums) {
		m.searchedForOld.Store(&search)
		return nil
	}
	body := wire.Encode(model.OverruledFiles{By: f.copyID, Sums: sums})
	put := command.PutRecord{Record: model.RecordOverruled, Name: f.name, BaseRev: record.rev, Body: body}
	results, err := m.opts.Proposer.Propose(ctx, model.Actor{}, put)
	if err != nil {
		return err
	}
	return results[0].Err() // another node may have added other files first
}

// checkOldFiles returns model.ErrConflict if only templates are new in f, on which the members agree, and applying
// them would bring back old files.
func (m *Manager) checkOldFiles(ctx context.Context, active *model.ConfigVersion, f localFile, state fileState) error {
	if f.name != config.MainFile {
		return nil
	}
	old, err := m.oldFiles(active, f, state)
	if err != nil || len(old) == 0 {
		return err
	}
	main := singleFileOf(f.content, config.MainFile)
	if isMainNew := main != singleFileOf(active, config.MainFile) && !slices.Contains(old, main); isMainNew {
		return nil
	}
	if others, _ := m.opts.Cluster.ConfigFilesOfMembers(ctx); f.someHadCopy(others) {
		return nil // somebody has written the old texts over the current ones there, as for a revert in Git
	}
	if corrects, err := m.mayCorrectRollback(active, old); corrects || err != nil {
		return err
	}
	var names []string
	for _, file := range old {
		names = append(names, file.name)
	}
	// The export comes last, because a tool's next run would count as an edit of the exported files, and be applied.
	return m.refusal(active, f, "the new templates would bring back the outdated "+listFiles(names),
		"if a pipeline applies the configuration, change the templates there. "+
			"If a tool deploys the files, update the outdated ones there. Otherwise "+m.exportHint())
}

// mayCorrectRollback reports whether only rollbacks have replaced the old files, and their mistake may have been in
// another file. That is so if the rollbacks undid a file that is no longer among the old ones, or if the version that
// they undid lacked something, such as a template.
func (m *Manager) mayCorrectRollback(active *model.ConfigVersion, old []singleFile) (bool, error) {
	history, err := m.History(0)
	if err != nil {
		return false, err
	}
	for i, v := range history {
		if slices.ContainsFunc(old, func(file singleFile) bool { return singleFileOf(v, file.name) != file }) {
			if !keepsOrRestoresMain(v, history[i+1:]) {
				return false, nil
			}
			continue
		}
		if len(differingFiles(active, &model.ConfigVersion{YAML: v.YAML, Templates: v.Templates})) > len(old) {
			return true, nil
		}
		undone, err := config.Load(v, m.opts.Load)
		return err != nil || len(undone.Defects()) > 0, nil
	}
	return false, nil
}

// keepsOrRestoresMain reports whether v has the main file and templates of its predecessor, or a command has taken them
// from another of the earlier versions, which are sorted newest first. Versions don't store which command that was.
func keepsOrRestoresMain(v *model.ConfigVersion, earlier []*model.ConfigVersion) bool {
	i := slices.IndexFunc(earlier, func(e *model.ConfigVersion) bool { return slices.Equal(e.YAML, v.YAML) && haveSameTemplates(e, v) })
	return i == 0 || i > 0 && !v.IsFromReload()
}
