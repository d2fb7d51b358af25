package cli

import (
	"cmp"
	"fmt"
	"strings"

	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/dispatcher/config"
)

const backupConfigUsage = "The node's configuration file, which locates the files that the backup needs. " +
	"Defaults to that of the package or the Ansible role."

// warnOfLackingFiles names each file that the configuration in a backup needs, and that the owner of dataDir cannot
// read. mainFile and dataDir default to those of the installation.
func (con *console) warnOfLackingFiles(src *backupSource, mainFile, dataDir string) {
	if src.contents.Config == nil {
		return
	}
	switch {
	case isDirectory(install.ConfigDir):
		mainFile = cmp.Or(mainFile, install.ConfigFile)
		dataDir = cmp.Or(dataDir, install.DataDir)
	case isDirectory("/etc/alertmanager"):
		mainFile = cmp.Or(mainFile, "/etc/alertmanager/"+config.MainFile)
		dataDir = cmp.Or(dataDir, "/var/lib/alertmanager")
	}
	config.UseDefaultMatcherSyntax()
	loaded, err := config.Load(src.contents.Config, config.Paths{Main: mainFile}.Options(config.Options{Elsewhere: true}))
	if err != nil {
		fmt.Fprintf(con.stderr, "Warning: cannot check the files that the backup's configuration needs: %v\n", err)
		return
	}
	owner, name, hint := nodefiles.OwnerOf(dataDir), "this user", ""
	if owner != nil {
		name = "the user " + owner.Username
	}
	for _, f := range loaded.Files {
		if err := nodefiles.ReadAs(owner, f.Path); err != nil {
			users := cmp.Or(strings.Join(loaded.FileUsers(f.Path), ", "), "no receiver in use")
			fmt.Fprintf(con.stderr, "Warning: %s cannot read a file that the backup needs: %v; this breaks %s\n", name, err, users)
			hint = "Hint: on every node, create these files, or add the service's user to their group with `usermod -aG`\n"
		}
	}
	fmt.Fprint(con.stderr, hint)
}
