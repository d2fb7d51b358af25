package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// maxSubmitAttempts limits how often Submit rebuilds a change because another version was committed first.
const maxSubmitAttempts = 32

var errOutdatedBase = model.Errorf(model.ErrConflict, "the change is based on an outdated version")

// Versions is the part of [Manager] that a [Change] is applied to.
type Versions interface {
	Active() *model.ConfigVersion
	Version(rev uint64) (*model.ConfigVersion, bool, error)
	Apply(ctx context.Context, actor model.Actor, v *model.ConfigVersion, baseRev uint64, source model.ConfigSource) (uint64, error)
}

// Change replaces some files of the configuration and keeps the rest.
type Change struct {
	// Files has the new files, as for [model.ConfigVersion.Over]. It is ignored if FromRev is set.
	Files *model.ConfigVersion
	// Whole is set if Files is a whole configuration directory. A team's file that is not in it is then removed.
	Whole bool
	// FromRev, if not 0, is the version to roll back to. The teams' files are not rolled back, unless Team is set.
	FromRev uint64
	// ChangeAccess allows the rollback to change the access block of tocsin.yml, which says who may use the API.
	ChangeAccess bool
	// Team is set if only that team's file changes.
	Team string
	// BaseRev, if not 0, is the version that must be active for the change to succeed. With Team, it is
	// enough that the team's file is still as in that version.
	BaseRev uint64
	// Author is the name that the client gives. Author and Comment are optional.
	Author, Comment string
}

// Submit applies c to the active version, and returns the resulting version once this node runs it. If c changes
// nothing, it returns the active version and false, whatever c.BaseRev is, so that a repeated request succeeds.
//
// If another version is committed first, the change is rebuilt on top of it if BaseRev allows, so that concurrent
// changes to different files all take effect. The errors are those of [Manager.Apply] and [Change.Build].
func Submit(ctx context.Context, versions Versions, actor model.Actor, c Change) (v *model.ConfigVersion, changed bool, err error) {
	for range maxSubmitAttempts {
		v, changed, err = submitOnce(ctx, versions, actor, c)
		if errors.Is(err, errOutdatedBase) || !errors.Is(err, model.ErrConflict) {
			break
		}
	}
	return v, changed, err
}

func submitOnce(ctx context.Context, versions Versions, actor model.Actor, c Change) (*model.ConfigVersion, bool, error) {
	active := versions.Active()
	next, err := c.Build(versions, active)
	switch {
	case err != nil:
		return nil, false, err
	case active != nil && active.Sum() == next.Sum():
		return active, false, nil
	}
	if err := c.checkBase(versions, active); err != nil {
		return nil, false, err
	}
	next.Author, next.Comment = actor.ConfigAuthor(c.Author), c.Comment
	rev, err := versions.Apply(ctx, actor, next, model.RevOf(active), c.Source())
	if err != nil {
		return nil, false, err
	}
	applied := *next
	applied.Rev = rev
	return &applied, true, nil
}

// checkBase returns errOutdatedBase if BaseRev forbids applying c to the active version.
func (c Change) checkBase(versions Versions, active *model.ConfigVersion) error {
	if c.BaseRev == 0 || c.BaseRev == model.RevOf(active) {
		return nil
	}
	base, retained, err := versions.Version(c.BaseRev)
	if err != nil {
		return err
	}
	if c.Team == "" || !retained || !teamFile(base, c.Team).Equal(teamFile(active, c.Team)) {
		return errOutdatedBase
	}
	return nil
}

// teamFile returns a team's file in v. Its text is empty if there is none.
func teamFile(v *model.ConfigVersion, team string) model.ConfigFile {
	if i := slices.IndexFunc(v.Teams, func(f model.ConfigFile) bool { return f.Name == team }); i >= 0 {
		return v.Teams[i]
	}
	return model.ConfigFile{Name: team}
}

// Source says whether c is an edit or a rollback, which decides how it may change access to the API.
func (c Change) Source() model.ConfigSource {
	if c.FromRev == 0 {
		return model.SourceEdit
	}
	return model.EarlierSource(c.ChangeAccess)
}

// Build returns the files that result from applying c to base, which may be nil. It returns
// model.ErrNotFound if the history lacks version FromRev.
func (c Change) Build(versions Versions, base *model.ConfigVersion) (*model.ConfigVersion, error) {
	if c.Whole {
		return c.Files.Over(nil), checkComplete(c.Files, base)
	}
	if c.FromRev == 0 {
		return c.Files.Over(base), nil
	}
	old, ok, err := versions.Version(c.FromRev)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, model.Errorf(model.ErrNotFound, "there is no version %d", c.FromRev)
	case c.Team == "":
		files := *old
		files.Teams = cmp.Or(base, old).Teams
		return files.Texts(), nil
	}
	teamOnly := model.ConfigVersion{Teams: []model.ConfigFile{teamFile(old, c.Team)}}
	return teamOnly.Over(base), nil
}

// checkComplete refuses a directory without tocsin.yml, or without any team's file, if base has such files. The cause
// is more likely a wrong path or a partial checkout than an intended removal. base may be nil.
func checkComplete(dir, base *model.ConfigVersion) error {
	var lacks, emptyFile string
	switch {
	case base == nil:
		return nil
	case dir.Tocsin == nil && len(base.Tocsin) > 0:
		lacks, emptyFile = config.ExtensionsFile, config.ExtensionsFile
	case len(dir.Teams) == 0 && len(base.Teams) > 0:
		lacks = "files of teams"
		emptyFile = config.TeamFile(base.Teams[0].Name)
	default:
		return nil
	}
	return &model.Error{
		Kind:    model.ErrInvalid,
		Message: fmt.Sprintf("the directory has no %s, unlike version %d", lacks, base.Rev),
		Hint:    "check the path, or name the main file to keep the cluster's copy; to remove that, add an empty " + emptyFile,
	}
}
