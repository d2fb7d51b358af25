package cli

import (
	"context"
	"fmt"
	"path/filepath"

	"tocsin/cmd/internal/install"
	"tocsin/dispatcher/config"
	"tocsin/fsm"
)

// installedExtensions is the path of tocsin.yml on a machine that `tocsin install` has set up.
var installedExtensions = filepath.Join(install.ConfigDir, config.ExtensionsFile)

// checkBootstrapAccess returns the role of anonymous requests in a cluster that is bootstrapped from
// the backup in saved.
//
// Such a cluster has no active version to compare the backup with, but the text of the machine's tocsin.yml may
// show that its API was closed. That file has no effect after the restore, so opening the API needs
// changeAccess.
func checkBootstrapAccess(ctx context.Context, saved *fsm.View, extensions []byte, changeAccess bool) (string, error) {
	var block *config.Access
	if v := saved.Config(); v != nil {
		var err error
		if block, err = config.ParseAccess(ctx, v.Tocsin, "/"); err != nil {
			block = &config.Access{Anonymous: "none"} // the API treats an invalid block like this
		}
	}
	role := block.AnonymousRole()
	if changeAccess {
		return role, nil
	}
	const hint = "Hint: pass --change-access. " +
		"Keep port 9093 blocked until you have started the node and applied a tocsin.yml that sets access.anonymous"
	if len(extensions) > 0 { // most clients have no such file
		if own, err := config.ParseAccess(ctx, extensions, "/"); err != nil || own.IsClosed() && own.AnonymousRole() != role && role != "none" {
			return "", fmt.Errorf("the restore may open the API: unlike %s, the backup gives anonymous requests the role %s\n%s",
				installedExtensions, role, hint)
		}
	}
	return role, nil
}
