package formats_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tocsin/cluster/datadir"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// A node leaves Raft at a command or a field that it doesn't know. So each command that can carry an
// addition needs a Since method, even if the field belongs to a type that several commands share.
// TestFreeze makes sure that the samples use every command and field.
func TestAdditionsNeedANewVersion(t *testing.T) {
	explainFailure(t)
	for _, problem := range unguardedAdditions(sampleUses(t), lastDeclarations(t), declarations(t)) {
		t.Errorf("%s, which the last release cannot read; its Since method must return a newer version", problem)
	}
}

// Between releases there may be no addition, so this test pretends that the last release lacked some.
func TestAdditionsAreNoticed(t *testing.T) {
	uses, today := sampleUses(t), declarations(t)
	for prefix, want := range map[string]string{
		"model.Delivery.Note ": "command.Settle carries model.Delivery.Note",
		"model.Ack.Comment ":   "command.PutRecord carries model.Ack.Comment",
		"command.KindExpire ":  "command.Expire carries command.KindExpire",
		"model.RecordNote ":    "command.PutRecord carries model.RecordNote",
	} {
		released := slices.DeleteFunc(slices.Clone(today), func(line string) bool { return strings.HasPrefix(line, prefix) })
		if got := unguardedAdditions(uses, released, today); !slices.Contains(got, want) {
			t.Errorf("without %q, the problems are %q, want %q among them", prefix, got, want)
		}
	}
}

func lastDeclarations(t *testing.T) []string {
	versions := releases(t)
	return readLines(t, filepath.Join(releasesDir, versions[len(versions)-1]), "declarations.txt")
}

// use is a sample command, with the fields that it sets.
type use struct {
	command command.Command
	isSet   map[string]bool
}

func sampleUses(t *testing.T) (uses []use) {
	l := &sampleLog{t: t, machine: openMachine(t, filepath.Join(t.TempDir(), datadir.StateFile))}
	l.build()
	for _, e := range l.entries {
		if len(e.Data) == 0 {
			continue
		}
		envelope, err := command.Decode(e.Data, command.Version)
		check(t, err)
		for _, c := range envelope.Commands {
			uses = append(uses, newUse(t, c))
			if signed, ok := c.(command.Signed); ok && signed.Command != nil {
				uses = append(uses, newUse(t, signed.Command))
			}
		}
	}
	return uses
}

func newUse(t *testing.T, c command.Command) use {
	d := newDescription()
	d.format(reflect.ValueOf(c))
	if put, ok := c.(command.PutRecord); ok {
		d.addRecord(t, model.Record{Kind: put.Record, Name: put.Name, Body: put.Body})
	}
	return use{c, d.isSet}
}

// carries reports whether the command uses a declared field, kind of command or kind of record.
func (u use) carries(name, definition string) bool {
	put, isPut := u.command.(command.PutRecord)
	switch {
	case strings.HasPrefix(name, "command.Kind"):
		return definition == fmt.Sprintf("= %d", u.command.Kind())
	case isPut && strings.HasPrefix(name, "model.Record") && definition == fmt.Sprintf("= %d", put.Record):
		return true
	default:
		return u.isSet[name]
	}
}

// unguardedAdditions describes the commands that carry a new declaration, but claim to suit the release.
func unguardedAdditions(uses []use, released, today []string) []string {
	var releasedVersion uint32
	isReleased := make(map[string]bool)
	for _, line := range released {
		fmt.Sscanf(line, "command.Version = %d", &releasedVersion)
		name, _, _ := strings.Cut(line, " ")
		isReleased[name] = true
	}
	problems := make(map[string]bool)
	for _, line := range today {
		name, definition, _ := strings.Cut(line, " ")
		if isReleased[name] {
			continue
		}
		for _, u := range uses {
			if u.carries(name, definition) && command.Since(u.command) <= releasedVersion {
				problems[fmt.Sprintf("%T carries %s", u.command, name)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(problems))
}
