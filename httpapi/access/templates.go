package access

import (
	"context"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// VisibleVersion returns v, which may be nil, with the templates as the caller in ctx may see them.
// Only the cluster's admins, who may change the templates, see their text. The caller must still
// mask the secrets in the result.
func VisibleVersion(ctx context.Context, v *model.ConfigVersion) *model.ConfigVersion {
	if May(ctx, Admin) {
		return v
	}
	return config.WithoutTemplateText(v)
}
