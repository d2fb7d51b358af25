package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// testNode runs a Service on a real state machine, and fakes its Proposer, Node and Configs.
type testNode struct {
	service *Service
	log     *fsmtest.Log
	dir     string
	// objection is the voters' response to a restored configuration.
	objection error
	// catchUp, if set, replaces CatchUp.
	catchUp func() error
}

// singleNodeLog is a Log without followers.
type singleNodeLog struct{ *fsmtest.Log }

func (singleNodeLog) AnnounceCommit(context.Context) {}

func newTestNode(t *testing.T, cluster model.ClusterID) *testNode {
	t.Helper()
	n := &testNode{log: fsmtest.NewLog(t), dir: t.TempDir()}
	if cluster != "" {
		n.log.Bootstrap(cluster)
	}
	n.service = New(Options{
		DataDir: n.dir, Version: "test", Machine: n.log.Machine, Proposer: n, Log: singleNodeLog{n.log}, Node: n, Configs: n,
		Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	return n
}

func (n *testNode) Propose(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error) {
	return n.log.ProposeAs(ctx, actor, cmds...)
}

func (n *testNode) CatchUp(context.Context) error {
	if n.catchUp != nil {
		return n.catchUp()
	}
	return nil
}

func (*testNode) ID() model.NodeID                         { return "n1" }
func (*testNode) Name() string                             { return "node.1" }
func (*testNode) Now() time.Time                           { return time.Now() }
func (*testNode) WaitLoaded(context.Context, uint64) error { return nil }
func (*testNode) Warnings(*model.ConfigVersion) []string   { return nil }

func (n *testNode) CheckOnAllVoters(context.Context, *model.ConfigVersion, model.ConfigSource) error {
	return n.objection
}

func (*testNode) AccessChange(context.Context, *model.ConfigVersion) (string, error) { return "", nil }

func (*testNode) KeepShifts(*model.ConfigVersion) []command.Command { return nil }

var admin = model.Actor{Name: "user:ada"}

// configure makes yaml the active version.
func (n *testNode) configure(yaml string) {
	v := (&model.ConfigVersion{YAML: []byte(yaml)}).Texts()
	n.log.MustApply(command.PutConfig{Token: model.Token(v.SHA256[:16]), Version: *v})
}

func (n *testNode) activeYAML() string { return string(n.log.Machine.View().Config().YAML) }

func (n *testNode) save(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := n.service.Write(t.Context(), admin, &b, false); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestRestore(t *testing.T) {
	n := newTestNode(t, "c1")
	n.configure("old")
	saved := n.save(t)
	n.configure("new")
	restore := func(o model.RestoreOptions) (model.RestoreResult, error) {
		return n.service.Restore(t.Context(), admin, bytes.NewReader(saved), o)
	}

	if got, err := restore(model.RestoreOptions{DryRun: true}); err != nil || got.ConfigFrom != 1 || n.activeYAML() != "new" {
		t.Errorf("dry run: Restore() = %+v, %v with %q active; want a plan to restore version 1, and no change", got, err, n.activeYAML())
	}
	n.objection = errors.New("node b cannot load the configuration")
	if _, err := restore(model.RestoreOptions{}); !errors.Is(err, n.objection) || n.activeYAML() != "new" {
		t.Errorf("with an objection: Restore() = %v with %q active; want the objection, and no change", err, n.activeYAML())
	}
	n.objection = nil
	if got, err := restore(model.RestoreOptions{Author: "ann"}); err != nil || got.ConfigRev != 3 || n.activeYAML() != "old" {
		t.Errorf("Restore() = %+v, %v with %q active; want the old configuration as version 3", got, err, n.activeYAML())
	}
	if got, want := n.log.Machine.View().Config().Author, "ann (user:ada)"; got != want {
		t.Errorf("the author of the restored version is %q, want %q", got, want)
	}
	if got, err := restore(model.RestoreOptions{}); err != nil || got.Changes != 0 {
		t.Errorf("repeated Restore() = %+v, %v; want no changes", got, err)
	}
	if entries, _ := os.ReadDir(n.dir); len(entries) != 0 {
		t.Errorf("uploads were left behind: %v", entries)
	}
}

func TestRestoreOfAnotherClusterNeedsForce(t *testing.T) {
	other, n := newTestNode(t, "c1"), newTestNode(t, "c2")
	other.configure("theirs")
	n.configure("ours")
	saved := other.save(t)
	if _, err := n.service.Restore(t.Context(), admin, bytes.NewReader(saved), model.RestoreOptions{}); !errors.Is(err, model.ErrInvalid) || n.activeYAML() != "ours" {
		t.Errorf("without Force: Restore() = %v with %q active; want ErrInvalid, and no change", err, n.activeYAML())
	}
	if got, err := n.service.Restore(t.Context(), admin, bytes.NewReader(saved), model.RestoreOptions{Force: true}); err != nil || !got.Foreign || n.activeYAML() != "theirs" {
		t.Errorf("with Force: Restore() = %+v, %v with %q active; want the other cluster's configuration", got, err, n.activeYAML())
	}
}

// A recovery changes the cluster's ID, but its earlier backups remain its own.
func TestRestoreOfPredecessorNeedsNoForce(t *testing.T) {
	old, n := newTestNode(t, "c1"), newTestNode(t, "c2")
	old.configure("old")
	before := old.save(t)
	fork, err := backup.NewFork(old.log.Machine.View(), 1).Command()
	if err != nil {
		t.Fatal(err)
	}
	n.configure("old")
	n.log.MustApply(fork)
	n.configure("new")
	for i := range 10 {
		old.configure(fmt.Sprint("lost ", i))
	}
	for _, c := range []struct {
		saved    []byte
		want     string
		diverged bool
	}{{before, "old", false}, {old.save(t), "lost 9", true}} {
		got, err := n.service.Restore(t.Context(), admin, bytes.NewReader(c.saved), model.RestoreOptions{})
		if err != nil || got.Foreign || got.Diverged != c.diverged || n.activeYAML() != c.want {
			t.Errorf("Restore() = %+v, %v with %q active; want %q, and Diverged = %t", got, err, n.activeYAML(), c.want, c.diverged)
		}
	}
	if _, err := old.service.Restore(t.Context(), admin, bytes.NewReader(n.save(t)), model.RestoreOptions{}); !errors.Is(err, model.ErrInvalid) {
		t.Errorf("a backup of the successor: Restore() = %v, want ErrInvalid", err)
	}
}

func TestOnlyStaleBackupsWorkWithoutQuorum(t *testing.T) {
	n := newTestNode(t, "c1")
	n.log.Fail(model.NoQuorum(""))
	if err := n.service.Write(t.Context(), admin, io.Discard, false); !errors.Is(err, model.ErrUnavailable) {
		t.Errorf("Write returned %v, want no quorum", err)
	}
	if err := n.service.Write(t.Context(), admin, io.Discard, true); err != nil {
		t.Errorf("stale Write() = %v, want nil", err)
	}
}

// The empty backup would replace the last good one, just when that is needed.
func TestNodeWithoutClusterHasNoBackup(t *testing.T) {
	n := newTestNode(t, "")
	n.log.Fail(model.NoQuorum(""))
	var saved bytes.Buffer
	if err := n.service.Write(t.Context(), admin, &saved, true); !errors.Is(err, model.ErrConflict) || saved.Len() > 0 {
		t.Errorf("stale Write() = %v with %d bytes, want a conflict and no backup", err, saved.Len())
	}
}
