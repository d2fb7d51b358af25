package datadir_test

import (
	"os"
	"path/filepath"
	"testing"

	"tocsin/cluster/datadir"
)

// TestResumeJoinAfterCrash starts from the files that a crash leaves after each step (I25).
func TestResumeJoinAfterCrash(t *testing.T) {
	oldFiles := []string{datadir.StateFile, datadir.LocalFile, datadir.RaftDir, datadir.CredentialsFile, datadir.IdentityFile}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for steps := range len(oldFiles) + 4 {
		dir := t.TempDir()
		keptDir := filepath.Join(dir, "kept")
		must(os.Mkdir(keptDir, 0o700))
		for i, name := range oldFiles {
			parent := dir
			if i < steps {
				parent = keptDir
			}
			must(os.WriteFile(filepath.Join(parent, name), []byte("old"), 0o600))
		}
		j := datadir.Join{Phase: datadir.JoinAdmitted, Node: "new", KeptIn: "kept", Credentials: []byte("new")}
		if steps > len(oldFiles) {
			j.Phase = datadir.JoinMoved
		}
		if steps > len(oldFiles)+1 {
			must(os.WriteFile(filepath.Join(dir, datadir.CredentialsFile), j.Credentials, 0o600))
		}
		if steps > len(oldFiles)+2 {
			must(datadir.Identity{ID: j.Node}.Save(dir))
		}
		must(j.Save(dir))

		for range 2 {
			j, err := datadir.ResumeJoin(dir)
			must(err)
			id, err := datadir.LoadIdentity(dir)
			must(err)
			credentials, err := os.ReadFile(filepath.Join(dir, datadir.CredentialsFile))
			must(err)
			if j.Phase != datadir.JoinImporting || j.Credentials != nil || id.ID != "new" || string(credentials) != "new" {
				t.Errorf("crash after %d steps: got join %+v, identity %+v, credentials %q; want phase importing with the new ID and credentials", steps, j, id, credentials)
			}
			for _, name := range oldFiles {
				if b, err := os.ReadFile(filepath.Join(keptDir, name)); string(b) != "old" {
					t.Errorf("crash after %d steps: kept file %s = %q, %v; want its old content", steps, name, b, err)
				}
			}
		}
	}
}
