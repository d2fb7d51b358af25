package rollout

import (
	"bytes"
	"cmp"
	"context"
	"reflect"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// The access block of tocsin.yml says who may use the API. Without the block, anyone may. So an outdated file, a
// rollback or a restore could open the API by accident, or bring back a revoked token. CheckAccess prevents that.

// CheckAccess returns an error of the kind model.ErrInvalid if the access block of next must not replace that of
// active, which may be nil:
//
//   - Once anonymous requests are restricted, only an explicit access.anonymous can change their role.
//   - A rollback or a restore must not change the access block, unless the user allows that.
func CheckAccess(ctx context.Context, active, next *model.ConfigVersion, source model.ConfigSource) error {
	if source == model.SourceEarlierWithAccess {
		return nil
	}
	from, to, err := accessBlocks(ctx, active, next)
	switch {
	case err != nil:
		return err
	case source == model.SourceEarlier && !reflect.DeepEqual(from, to):
		return &model.Error{
			Kind:    model.ErrInvalid,
			Message: "the earlier version changes the access block of tocsin.yml: " + describeAccessChange(from, to),
			Hint:    "to restore its access block too, pass --change-access (in the API, change_access)",
		}
	case from.IsOpenedByOmissionIn(to):
		return &config.InvalidError{Problems: config.Problems{{
			File: config.ExtensionsFile,
			Message: "access.anonymous is not set, which would give anyone the role " + to.AnonymousRole() +
				"; write anonymous: " + from.AnonymousRole() + " to keep the active role, or anonymous: " + to.AnonymousRole() + " to change it",
		}}}
	}
	return nil
}

// AccessChange describes how the access block of v differs from the active one, or returns "" if it does not.
func (m *Manager) AccessChange(ctx context.Context, v *model.ConfigVersion) (string, error) {
	from, to, err := accessBlocks(ctx, m.active(), v)
	if err != nil || reflect.DeepEqual(from, to) {
		return "", err
	}
	return describeAccessChange(from, to), nil
}

// accessBlocks returns the access blocks to compare. A missing block is empty. So are both blocks
// if there is no active version, or if tocsin.yml is unchanged.
func accessBlocks(ctx context.Context, active, next *model.ConfigVersion) (from, to *config.Access, err error) {
	none := new(config.Access)
	if active == nil || bytes.Equal(active.Tocsin, next.Tocsin) {
		return none, none, nil
	}
	const dir = "/" // any directory will do, as long as both blocks have the same
	if from, err = config.ParseAccess(ctx, active.Tocsin, dir); err != nil {
		from = &config.Access{Anonymous: "none"} // the API treats an invalid block like this
	}
	if to, err = config.ParseAccess(ctx, next.Tocsin, dir); err != nil {
		return nil, nil, model.Errorf(model.ErrInvalid, "the access block is invalid: %v", err)
	}
	return cmp.Or(from, none), cmp.Or(to, none), nil
}

// describeAccessChange summarizes the difference between two blocks that are not equal.
func describeAccessChange(from, to *config.Access) string {
	if from.AnonymousRole() == to.AnonymousRole() {
		return "the tokens or other settings differ, but anonymous requests keep the role " + to.AnonymousRole()
	}
	return "anonymous requests get the role " + to.AnonymousRole() + " instead of " + from.AnonymousRole()
}
