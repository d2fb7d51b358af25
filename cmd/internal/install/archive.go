package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
)

// ErrFilesDiffer means that unpacking an archive would replace files that somebody has put on the machine.
var ErrFilesDiffer = errors.New("these files differ from those in the archive")

// Unpacking is an archive that has been checked against a machine.
type Unpacking struct {
	nodearchive.Placement
	// service is the user that the node runs as.
	service string
	// list is the archive's list of files. It is not among the entries.
	list nodearchive.Entry
	// parents lists the directories that the machine lacks, and that the archive leaves out because they were public.
	parents []string
}

// InspectArchive checks that an archive can be unpacked on m for a service that runs as the given user. Unless
// overwrite is set, it returns ErrFilesDiffer if a file with other content exists, and is not a default.
func InspectArchive(m *Machine, a nodearchive.Archive, service string, overwrite bool) (Unpacking, error) {
	hasUser := func(name string) bool {
		_, err := m.lookupID("/etc/passwd", name)
		return name != "" && err == nil
	}
	u := Unpacking{service: service}
	u.list, _ = a.List()
	a = slices.DeleteFunc(slices.Clone(a), func(e nodearchive.Entry) bool { return e.Path == u.list.Path })
	u.Placement = slices.DeleteFunc(slices.Clone(a), m.keepsOwnEntry).
		Place(nodearchive.Accounts{Service: service, HasUser: hasUser, HasEntry: m.hasEntry})
	u.keepClusterSettings(m)

	var differing []string
	for _, e := range append(a, u.list) {
		old, err := m.disk().Read(e.Path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			u.addParents(m, e.Path)
		case err != nil:
			return u, fmt.Errorf("cannot unpack %s: %w", e.Path, err)
		case old.Mode.IsDir() != e.Mode.IsDir() || old.Mode.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0:
			return u, fmt.Errorf("cannot unpack %s: it exists, but is not a %s", e.Path, entryKind(e))
		case e.Path != u.list.Path && !isExpendable(old.Entry, e):
			differing = append(differing, e.Path)
		}
	}
	if len(differing) > 0 && !overwrite {
		return u, fmt.Errorf("%w:\n  %s", ErrFilesDiffer, strings.Join(differing, "\n  "))
	}
	slices.Sort(u.parents)
	err := u.reachFilesOfTar(m, a)
	return u, err
}

// hasEntry implements nodearchive.Accounts.HasEntry. Such an entry may serve other programs, and nobody gains access
// if it stays as it is.
func (m *Machine) hasEntry(e nodearchive.Entry) bool {
	uid, gid, idErr := m.lookupIDs(e.Owner, e.Group)
	old, readErr := m.disk().Read(e.Path)
	if idErr != nil || readErr != nil {
		return false
	}
	return old.UID == uid && old.GID == gid && old.Mode == e.Mode && !old.HasACL && bytes.Equal(old.Content, e.Content)
}

// keepClusterSettings keeps the peers and the join token that an installation has set, which may be newer.
func (u *Unpacking) keepClusterSettings(m *Machine) {
	for i, e := range u.Entries {
		if e.Path != TokenFile && e.Path != EnvFile {
			continue
		}
		old, err := m.disk().Read(e.Path)
		if err != nil || !old.Mode.IsRegular() || !e.Mode.IsRegular() {
			continue
		}
		text := string(old.Content)
		if e.Path == TokenFile || len(clusterFlags(text)) > 0 && hasSameOwnFlags(text, string(e.Content)) {
			u.Entries[i].Content = old.Content
		}
	}
}

func (u *Unpacking) addParents(m *Machine, file string) {
	for dir := path.Dir(file); dir != "/"; dir = path.Dir(dir) {
		_, isArchived := u.Entries.Find(dir)
		if _, err := m.disk().Read(dir); errors.Is(err, fs.ErrNotExist) && !isArchived && !slices.Contains(u.parents, dir) {
			u.parents = append(u.parents, dir)
		}
	}
}

// isExpendable reports whether nothing but the work of `tocsin install` is lost if e replaces old.
func isExpendable(old, e nodearchive.Entry) bool {
	switch text := string(old.Content); e.Path {
	case TokenFile:
		return true
	case ConfigFile:
		if text == configText {
			return true
		}
	case EnvFile:
		return hasSameOwnFlags(text, envText) || hasSameOwnFlags(text, string(e.Content))
	}
	return old.Mode.Type() == e.Mode.Type() && bytes.Equal(old.Content, e.Content)
}

// hasSameOwnFlags reports whether two versions of EnvFile differ at most in ClusterVariable.
func hasSameOwnFlags(a, b string) bool {
	return WithFlags(a, ClusterVariable, nil) == WithFlags(b, ClusterVariable, nil)
}

func entryKind(e nodearchive.Entry) string {
	switch {
	case e.Mode.IsDir():
		return "directory"
	case e.IsLink():
		return "link"
	default:
		return "file"
	}
}

// Plan returns the plan that only unpacks the archive.
func (u Unpacking) Plan() Plan {
	var p Plan
	for _, group := range u.Groups {
		p.Steps = append(p.Steps, groupStep{group})
	}
	for _, group := range u.Memberships {
		p.Steps = append(p.Steps, memberStep{u.service, group})
	}
	entries := slices.Clone(u.Entries)
	for _, dir := range u.parents {
		entries = append(entries, nodearchive.Entry{Path: dir, Mode: fs.ModeDir | 0o755, Owner: "root", Group: "root"})
	}
	slices.SortFunc(entries, func(a, b nodearchive.Entry) int { return strings.Compare(a.Path, b.Path) })
	for _, e := range entries {
		p.Steps = append(p.Steps, entryStep{e})
	}
	p.Steps = append(p.Steps, listStep{u.list})
	for _, name := range u.MissingUsers {
		p.Notes = append(p.Notes, fmt.Sprintf("this machine has no user %s, so root owns that user's files; "+
			"to change that, create the user and repeat the command", name))
	}
	if len(u.Restricted) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("tar made this archive, so only root and the user %s keep their access to %q; "+
			"if another program needs one of these paths, give it access again", u.service, u.Restricted))
	}
	return p
}

func (m *Machine) disk() nodearchive.Disk { return nodearchive.Disk{Root: m.Root} }

// entryStep unpacks a file, a directory or a link.
type entryStep struct{ entry nodearchive.Entry }

func (s entryStep) String() string {
	e := s.entry
	if e.IsLink() {
		return fmt.Sprintf("unpack link %q to %q", e.Path, e.Content)
	}
	return fmt.Sprintf("unpack %s %q (%04o %s:%s)", entryKind(e), e.Path, e.UnixMode(), e.Owner, e.Group)
}

// wanted returns the entry with this machine's numbers for its owners.
func (s entryStep) wanted(m *Machine) (e nodearchive.OnDisk, err error) {
	e = nodearchive.OnDisk{Entry: s.entry, UID: -1, GID: -1}
	if m.canChown() {
		e.UID, e.GID, err = m.lookupIDs(e.Owner, e.Group)
	}
	return e, err
}

// Done implements Step.
func (s entryStep) Done(_ context.Context, m *Machine) (bool, error) {
	old, err := m.disk().Read(s.entry.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	want, err := s.wanted(m) // in a dry run, the group may not exist
	if old.HasACL && old.Mode&^want.Mode&0o007 == 0 && old.Mode.Type() == want.Mode.Type() && bytes.Equal(old.Content, want.Content) {
		return true, nil // an archive knows only the service's access, and other programs would lose theirs
	}
	hasOwners := err == nil && (!m.canChown() || old.UID == want.UID && old.GID == want.GID)
	return hasOwners && old.Mode == want.Mode && bytes.Equal(old.Content, want.Content), nil
}

// Do implements Step.
func (s entryStep) Do(_ context.Context, m *Machine) (func(context.Context) error, error) {
	want, err := s.wanted(m)
	if err != nil {
		return nil, err
	}
	old, err := m.disk().Read(want.Path)
	undo := func(context.Context) error { return m.disk().Write(old) }
	if errors.Is(err, fs.ErrNotExist) {
		undo = func(context.Context) error {
			if err := m.disk().Remove(want.Path); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		}
	} else if err != nil {
		return nil, err
	}
	return undo, m.disk().Write(want)
}

// listStep unpacks the list of an archive. It must follow every step that writes a listed file, because the node
// takes a file that is newer than the list for one that has changed since the archive.
type listStep struct{ list nodearchive.Entry }

func (s listStep) String() string { return "record the archive's files in " + s.list.Path }

// Done implements Step.
func (s listStep) Done(_ context.Context, m *Machine) (bool, error) {
	saved := nodefiles.LoadList(m.Path(s.list.Path))
	isSame := slices.Equal(saved.Paths, nodefiles.ParseList(s.list.Content))
	for i, file := range saved.Paths {
		saved.Paths[i] = m.Path(file)
	}
	return isSame && len(saved.Changed()) == 0, nil
}

// Do implements Step.
func (s listStep) Do(ctx context.Context, m *Machine) (func(context.Context) error, error) {
	file := m.Path(s.list.Path)
	old := nodefiles.LoadList(file)
	undo, err := entryStep{nodearchive.Entry{Path: s.list.Path, Mode: 0o644, Content: s.list.Content}}.Do(ctx, m)
	if err != nil {
		return undo, err
	}
	if len(old.Paths) > 0 {
		undo = func(context.Context) error { return old.Save() } // with its time
	}
	// The time of a new file can lag behind that of the last change.
	return undo, nodefiles.SavedList{File: file, Paths: nodefiles.ParseList(s.list.Content), Time: time.Now()}.Save()
}
