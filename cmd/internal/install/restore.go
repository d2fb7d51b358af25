package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/store/atomicfile"
)

// Restore is what an installation takes over from a lost machine. Each part may be nil.
type Restore struct {
	Files *Unpacking
	Data  *RestoredData
}

// RestoredData is a data directory that was bootstrapped from a backup.
type RestoredData struct {
	// Backup describes the backup, and differs for any other.
	Backup string
	// Dir holds the files. It may be empty if the machine has them already; see [Machine.IsRestored].
	Dir string
}

// FitsInstallation reports whether the archive's node had its flags where an installation writes them. Any other
// node would start with the default flags, and thus without its web configuration or its secrets' directory.
func (u *Unpacking) FitsInstallation() bool {
	if env, ok := u.Entries.Find(EnvFile); ok {
		return env.Mode.IsRegular()
	}
	return slices.Contains(nodefiles.ParseList(u.list.Content), EnvFile) // it is missing, and the user has accepted that
}

// With returns the facts as they will be once u is unpacked.
func (f Facts) With(u *Unpacking) Facts {
	if env, ok := u.Entries.Find(EnvFile); ok && env.Mode.IsRegular() {
		f.Env = string(env.Content)
	}
	if config, ok := u.Entries.Find(ConfigFile); ok {
		f.DefaultConfig = string(config.Content) == configText
	}
	return f
}

// PlanRestore is like [PlanInstall], and also restores r before the service starts.
func PlanRestore(o Options, f Facts, r Restore, binary []byte, docs []Doc) Plan {
	var added Plan
	var unpacked []string
	if r.Files != nil {
		f = f.With(r.Files)
		u := *r.Files
		// The installation sets these itself.
		isInstalled := func(path string) bool {
			return slices.Contains([]string{ConfigDir, DataDir, EnvFile}, path) || path == TokenFile && o.Token != ""
		}
		u.Entries = slices.DeleteFunc(slices.Clone(u.Entries), func(e nodearchive.Entry) bool { return isInstalled(e.Path) })
		u.parents = slices.DeleteFunc(slices.Clone(u.parents), func(dir string) bool { return isInstalled(dir) || dir == "/etc" })
		added = u.Plan()
		for _, e := range u.Entries {
			if !e.Mode.IsDir() { // the time of a directory says nothing about the service's files
				unpacked = append(unpacked, e.Path)
			}
		}
	}
	if dir := DataDirOf(f.Env); dir != DataDir && (r.Files != nil || r.Data != nil) {
		added.Steps = append(added.Steps,
			fileStep{File{Path: dir, Description: "data directory", Mode: fs.ModeDir | 0o700, Owner: Account, Group: Account}})
	}
	if r.Data != nil {
		f.HasData, f.DefaultConfig = false, false // the notes about both would be wrong
		added.Steps = append(added.Steps, dataStep{*r.Data, DataDirOf(f.Env)})
	}

	p := PlanInstall(o, f, binary, docs)
	p.Steps = slices.DeleteFunc(p.Steps, func(s Step) bool {
		file, ok := s.(fileStep)
		return ok && slices.Contains(unpacked, file.file.Path)
	})
	at := len(p.Steps)
	if restart, ok := p.Steps[at-1].(restartStep); ok {
		restart.files = append(restart.files, unpacked...)
		p.Steps[at-1] = restart
		at -= 2 // the service is enabled just before
	}
	p.Steps = slices.Insert(p.Steps, at, added.Steps...)
	p.Notes = append(p.Notes, added.Notes...)
	return p
}

// IsRestored reports whether an installation has bootstrapped the data directory dir from the given backup.
func (m *Machine) IsRestored(dir, backup string) bool {
	text, err := os.ReadFile(m.Path(filepath.Join(dir, datadir.RestoredFile)))
	return err == nil && string(text) == backup
}

// dataStep gives a stopped node the data of a backup, and sets its old data aside.
type dataStep struct {
	data RestoredData
	dir  string
}

func (s dataStep) String() string {
	return fmt.Sprintf("restore %s to %s, and move any old data to a subdirectory", s.data.Backup, s.dir)
}

// Done implements Step.
func (s dataStep) Done(_ context.Context, m *Machine) (bool, error) {
	return m.IsRestored(s.dir, s.data.Backup), nil
}

// Do implements Step.
func (s dataStep) Do(_ context.Context, m *Machine) (func(context.Context) error, error) {
	dir := m.Path(s.dir)
	keptIn, err := datadir.StartOver(dir, time.Now(), func(newDir string) error { return s.copyTo(m, newDir) })
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		if m.Root == "" {
			_ = m.Systemctl(ctx, "stop", UnitName) // a failed start is retried; PutBack fails if it still runs
		}
		return datadir.PutBack(dir, keptIn)
	}, nil
}

// copyTo copies the restored files into an empty directory, and gives them to the service.
func (s dataStep) copyTo(m *Machine, dir string) (err error) {
	uid, gid := -1, -1
	if m.canChown() {
		uid, gid, err = m.lookupIDs(Account, Account)
		if err != nil {
			return err
		}
	}
	marker := filepath.Join(dir, datadir.RestoredFile)
	if err := errors.Join(atomicfile.Write(marker, []byte(s.data.Backup)), os.Lchown(marker, uid, gid)); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(s.data.Dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		to := filepath.Join(dir, name)
		if entry.IsDir() {
			err = os.Mkdir(to, 0o700)
		} else {
			err = datadir.CopyFile(to, filepath.Join(s.data.Dir, name))
		}
		return errors.Join(err, os.Lchown(to, uid, gid), atomicfile.SyncDir(filepath.Dir(to)))
	})
}
