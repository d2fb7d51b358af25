package nodefiles_test

import (
	"errors"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"tocsin/cmd/internal/nodefiles"
)

func TestSavedList(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs the change times of Linux")
	}
	root := newTree(t, map[string]string{"dir/key": "", "odd\\n\nname": "", "new": ""})
	file := root + "/" + nodefiles.ListName
	needed := []string{root, root + "/dir", root + "/dir/key", root + "/odd\\n\nname", root + "/new", file}
	if got := nodefiles.LoadList(file).Unlisted(needed); len(got) > 0 {
		t.Errorf("without an archive, Unlisted() = %q, want none", got)
	}
	save := func(at time.Time) nodefiles.SavedList {
		paths := []string{root + "/dir", root + "/dir/key", root + "/odd\\n\nname", root + "/gone", file}
		if err := (nodefiles.SavedList{File: file, Paths: paths, Time: at}).Save(); err != nil {
			t.Fatal(err)
		}
		return nodefiles.LoadList(file)
	}
	l := save(time.Now())
	if got, want := slices.Concat(l.Lost(), l.Unlisted(needed), l.Changed()), []string{root + "/gone", root + "/new"}; !slices.Equal(got, want) {
		t.Errorf("the lost, unlisted and changed files are %q, want %q", got, want)
	}

	// `cp -p` gives a new file an old modification time.
	if err := os.Chtimes(root+"/dir/key", time.Time{}, time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if got, want := save(time.Now().Add(-time.Hour)).Changed(), needed[2:4]; !slices.Equal(got, want) {
		t.Errorf("after an older archive, Changed() = %q, want %q", got, want)
	}

	err := errors.Join(os.Remove(file), os.Symlink("new", file))
	if err != nil || l.Save() == nil {
		t.Errorf("Save() wrote through a link (%v)", err)
	}
}
