package nodefiles_test

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"

	"tocsin/cmd/internal/nodefiles"
)

func TestReadAs(t *testing.T) {
	nobody, err := user.Lookup("nobody")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and the user nobody")
	}
	root := newTree(t, map[string]string{"own group": "", "root's group": "", "closed/public": ""})
	gid, _ := strconv.Atoi(nobody.Gid)
	if err := errors.Join(os.Chmod(filepath.Dir(root), 0o755), os.Chmod(root, 0o755), os.Chmod(root+"/closed", 0o750), os.Chmod(root+"/closed/public", 0o644),
		os.Chown(root+"/own group", 0, gid), os.Chmod(root+"/own group", 0o640), os.Chmod(root+"/root's group", 0o640)); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{"own group": nil, "root's group": fs.ErrPermission, "closed/public": fs.ErrPermission, "none": fs.ErrNotExist} {
		if err := nodefiles.ReadAs(nobody, filepath.Join(root, name)); !errors.Is(err, want) {
			t.Errorf("%s: ReadAs() = %v, want %v", name, err, want)
		}
	}
	if err := nodefiles.ReadAs(nil, root+"/closed/public"); err != nil {
		t.Errorf("afterwards, the process itself gets %v, want it to be root still", err)
	}
	if owner := nodefiles.OwnerOf(root); owner == nil || owner.Uid != "0" {
		t.Errorf("OwnerOf() = %v, want root", owner)
	}
}
