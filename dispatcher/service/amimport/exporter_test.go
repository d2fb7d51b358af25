package amimport

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/nflog/nflogpb"
	"github.com/prometheus/alertmanager/silence/silencepb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
)

// volume is a node in the directory of an Alertmanager, which had the silence s1.
type volume struct {
	*testCluster
	dir       string
	importer  *Importer
	node      *Exporter
	config    *config.Config
	handovers []model.Handover
}

// withVolume runs a test in virtual time. The node has not started yet.
func withVolume(t *testing.T, test func(*testing.T, *volume)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour)
		v := &volume{testCluster: newTestCluster(t, importYAML), dir: alertmanagerDir(t, time.Now(), "first", 1)}
		var err error
		v.config, err = config.Load(&model.ConfigVersion{YAML: []byte(importYAML)}, config.Options{Elsewhere: true})
		v.must(err)
		test(t, v)
	})
}

func (v *volume) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func (v *volume) path(name string) string { return filepath.Join(v.dir, name) }

// open creates the node, which has not yet read the files.
func (v *volume) open() {
	v.importer = v.importerFor(v.dir, new(bytes.Buffer))
	v.node = v.importer.opts.Exporter
}

func (v *volume) start() {
	v.open()
	<-v.importer.Start(v.t.Context())
}

func (v *volume) refresh() error {
	time.Sleep(time.Minute)
	return v.node.Refresh(v.config, v.handovers)
}

// silence creates or extends a silence in the cluster.
func (v *volume) silence(id string, annotations ...model.Pair) {
	v.t.Helper()
	time.Sleep(time.Second)
	now := model.MillisOf(time.Now())
	put := command.PutSilence{Silence: model.Silence{
		ID: id, MatcherSets: [][]model.Matcher{{{Name: "a", Value: "b"}}}, Annotations: annotations,
		StartsAt: now, UpdatedAt: now, EndsAt: model.MillisOf(time.Now().Add(24 * time.Hour)),
	}}
	if old, ok := v.Log.Machine.View().Silence(id); ok {
		put.BaseRev = old.Rev
	}
	v.must(command.ProposeInBatches(v.t.Context(), v.Log.Propose, []command.Command{put}))
}

func (v *volume) records() (all []*silencepb.MeshSilence) {
	v.t.Helper()
	text, err := os.ReadFile(v.path(silencesFile))
	v.must(errors.Join(err, forEachSilence(bytes.NewReader(text), func(m *silencepb.MeshSilence) { all = append(all, m) })))
	return all
}

// expectInFile checks the IDs of the silences that Alertmanager would load.
func (v *volume) expectInFile(want ...string) {
	v.t.Helper()
	var got []string
	for _, m := range v.records() {
		got = append(got, m.Silence.Id)
	}
	if !slices.Equal(got, want) {
		v.t.Errorf("the file has the silences %q, want %q", got, want)
	}
}

// runAlertmanager rewrites the files after the given time, with only the given silences.
func (v *volume) runAlertmanager(d time.Duration, kept ...string) {
	time.Sleep(d)
	var records []proto.Message
	for _, m := range v.records() {
		if slices.Contains(kept, m.Silence.Id) {
			records = append(records, m)
		}
	}
	writeRecords(v.t, v.path(silencesFile), records...)
	writeRecords(v.t, v.path(notificationLogFile), &nflogpb.MeshEntry{ExpiresAt: timestamppb.Now()})
}

func (v *volume) expectInEffect(want ...string) {
	v.t.Helper()
	var got []string
	for s := range v.Log.Machine.View().Silences() {
		if !s.IsOver(model.MillisOf(time.Now())) {
			got = append(got, s.ID)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		v.t.Errorf("the cluster has the silences %q, want %q", got, want)
	}
}

var untilResolved = model.Pair{Name: model.SilenceUntil, Value: model.UntilResolved}

func TestRefreshWritesTheCurrentState(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.silence("s2")
		v.silence("until", untilResolved)
		sentAt := time.Now()
		v.handovers = []model.Handover{{Group: "{}:{}", Receiver: "a", Integration: v.config.Integrations("a")[0].Identity(), At: model.At(sentAt), Open: true}}
		v.must(v.refresh())
		v.expectInFile("s1", "s2")
		text, err := os.ReadFile(v.path(notificationLogFile))
		v.must(err)
		// With an earlier time, the entry would lose against a stale one from another Alertmanager.
		log, _, err := readNotifications(bytes.NewReader(text), newKeyMapper(v.config), model.MillisOf(time.Now()))
		if err != nil || len(log) != 1 || log[0].At != model.MillisOf(sentAt) || !log[0].Firing.Equal(setOf([]uint64{noAlert})) {
			t.Errorf("the log has %+v (%v), want an open group without alerts, from %v", log, err, sentAt)
		}

		index := v.Log.Machine.View().Index()
		if v.start(); v.Log.Machine.View().Index() != index {
			t.Error("a restart has imported the node's own files")
		}
	})
}

func TestRefreshKeepsTheFilesReadable(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.must(errors.Join(os.Chmod(v.path(silencesFile), 0o644), os.Remove(v.path(notificationLogFile))))
		v.start()
		v.silence("s2")
		v.must(v.refresh())
		for _, name := range []string{silencesFile, notificationLogFile} {
			if info, err := os.Stat(v.path(name)); err != nil || info.Mode().Perm() != 0o644 {
				t.Errorf("Stat(%s) = %v, %v; want mode 0644", name, info, err)
			}
		}
	})
}

func TestRefreshGoesOnAfterAFailure(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.must(errors.Join(os.Remove(v.path(ReceiptFile)), os.Mkdir(v.path(ReceiptFile), 0o700)))
		v.silence("s2")
		if v.refresh() == nil {
			t.Error("Refresh() = nil, although it can't write the receipt")
		}
		v.must(os.Remove(v.path(ReceiptFile)))
		v.silence("s3")
		v.must(v.refresh())
		v.expectInFile("s1", "s2", "s3")
		if !v.importer.readReceipt().covers(mustFiles(t, v.importer)) {
			t.Error("the receipt doesn't cover the files")
		}
	})
}

func TestRefreshKeepsSkippedSilences(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		limited := v.records()[0]
		limited.ExpiresAt, limited.Silence.Id = limited.Silence.EndsAt, "limited"
		limited.Silence.ReceiverMatcherSets = []*silencepb.MatcherSet{{Matchers: limited.Silence.Matchers}}
		writeRecords(t, v.path(silencesFile), limited)
		for _, id := range []string{"s2", "s3"} {
			v.start()
			v.silence(id)
			v.must(v.refresh())
		}
		v.expectInFile("limited", "s2", "s3")
		v.expectInEffect("s2", "s3")
	})
}

func TestRefreshKeepsAnotherProgramsFile(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.runAlertmanager(time.Minute)
		if err := v.refresh(); !errors.Is(err, errChanged) {
			t.Errorf("Refresh() = %v, want %v", err, errChanged)
		}
		v.expectInFile()
	})
}

func TestRefreshWritesOnlyChanges(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.silence("until", untilResolved)
		v.silence("s2", model.Pair{Name: "a", Value: "1"}, model.Pair{Name: "b", Value: "2"}, model.Pair{Name: "c", Value: "3"})
		written := func() (names []string) {
			all := []string{silencesFile, notificationLogFile, ReceiptFile}
			for _, name := range all {
				v.must(os.Chtimes(v.path(name), time.Time{}, time.Unix(1, 0)))
			}
			v.must(v.refresh())
			return slices.DeleteFunc(all, func(name string) bool {
				info, err := os.Stat(v.path(name))
				return err == nil && info.ModTime().Unix() == 1
			})
		}
		written()
		for range 10 {
			if got := written(); len(got) > 0 {
				t.Fatalf("an idle node has written %q", got)
			}
		}
		v.silence("s3")
		if got, want := written(), []string{silencesFile, ReceiptFile}; !slices.Equal(got, want) {
			t.Errorf("after a new silence, the node has written %q, want %q", got, want)
		}
	})
}

func TestSecondMigrationRevivesNoSilence(t *testing.T) {
	withVolume(t, func(_ *testing.T, v *volume) {
		v.start()
		v.silence("forgotten")
		v.silence("edited")
		v.silence("extended")
		v.silence("weekly", model.Pair{Name: model.SilenceRepeat, Value: "tue 22:00"})
		v.must(v.refresh())
		v.silence("until", untilResolved) // this changes no file
		v.must(v.refresh())
		v.silence("edited") // just before a kill
		time.Sleep(2 * time.Hour)
		// Meanwhile, other nodes still run.
		v.silence("later")
		v.silence("extended")
		v.runAlertmanager(time.Minute, "s1")
		v.start()
		v.expectInEffect("extended", "later", "s1")
	})
}

// The import ignores a record that ended before the retention period, but the node's copy must still end.
func TestSecondMigrationAfterAlertmanagersLongStop(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.must(v.refresh())
		time.Sleep(time.Minute)
		expired := v.records()[0]
		expired.Silence.EndsAt, expired.Silence.UpdatedAt = timestamppb.Now(), timestamppb.Now()
		writeRecords(t, v.path(silencesFile), expired)
		time.Sleep(2 * time.Hour)
		v.start()
		v.expectInEffect()
	})
}

// Alertmanager can't have forgotten a silence yet, so the file is another Alertmanager's.
func TestFileFromElsewhereEndsNoOrdinarySilence(t *testing.T) {
	withVolume(t, func(_ *testing.T, v *volume) {
		v.start()
		v.silence("until", untilResolved)
		v.must(v.refresh())
		v.runAlertmanager(time.Minute)
		v.start()
		v.expectInEffect("s1")
	})
}

// The node catches up with the cluster while it reads the files, and can win that race.
func TestSecondMigrationKeepsSilencesThatAlertmanagerNeverHad(t *testing.T) {
	withVolume(t, func(_ *testing.T, v *volume) {
		v.start()
		v.silence("forgotten")
		v.must(v.refresh())
		v.open()
		v.silence("elsewhere")
		v.runAlertmanager(2*time.Hour, "s1")
		<-v.importer.Start(v.t.Context())
		v.expectInEffect("elsewhere", "s1")
	})
}

func TestInterruptedRefreshEndsNoSilence(t *testing.T) {
	for writes := range 4 {
		withVolume(t, func(_ *testing.T, v *volume) {
			v.start()
			v.silence("until", untilResolved)
			v.must(v.refresh())
			v.silence("s2")
			v.handovers = []model.Handover{{Group: "{}:{}", Receiver: "a", Integration: v.config.Integrations("a")[0].Identity(), Open: true}}
			v.node.write = func(path string, text []byte, like fs.FileInfo) error {
				if writes--; writes < 0 {
					return nil // the process is gone
				}
				return atomicfile.WriteLike(path, text, like)
			}
			v.must(v.refresh())
			v.start()
			v.expectInEffect("s1", "s2", "until")
		})
	}
}

// Alertmanager's files can be empty again, once it has forgotten the silences that were expired there.
func TestReceiptForgetsReplacedFiles(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		writeRecords(t, v.path(silencesFile))
		writeRecords(t, v.path(notificationLogFile))
		v.start()
		v.silence("s2")
		v.must(v.refresh())
		time.Sleep(2 * time.Hour)
		writeRecords(t, v.path(silencesFile))
		v.start()
		v.expectInEffect()
	})
}

func TestRefreshKeepsADamagedFile(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		intact := mustFiles(t, v.importerFor(v.dir, new(bytes.Buffer)))[silencesFile]
		damaged := slices.Concat(intact, []byte("\x01\xff"), intact)
		v.must(os.WriteFile(v.path(silencesFile), damaged, 0o644))
		v.start()
		v.node.write = func(path string, text []byte, like fs.FileInfo) error {
			if path == v.path(damagedSilencesFile) {
				return syscall.ENOSPC
			}
			return atomicfile.WriteLike(path, text, like)
		}
		if err := v.refresh(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("Refresh() = %v, want %v", err, syscall.ENOSPC)
		}
		for _, id := range []string{"s2", "s3"} {
			v.start()
			v.silence(id)
			v.must(v.refresh())
		}
		v.expectInFile("s1", "s2", "s3")
		if kept, err := os.ReadFile(v.path(damagedSilencesFile)); !bytes.Equal(kept, damaged) {
			t.Errorf("the copy is %q (%v), want %q", kept, err, damaged)
		}
	})
}

func TestRefreshReplacesInvalidBytes(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		const latin1, want = "caf\xe9", "caf\uFFFD"
		v.start()
		v.edit(func(s *model.Silence) {
			s.CreatedBy, s.Comment, s.Annotations = latin1, latin1, []model.Pair{{Name: latin1, Value: latin1}}
		})
		v.must(v.refresh())
		if got := v.records()[0].Silence; got.CreatedBy != want || got.Comment != want || got.Annotations[want] != want {
			t.Errorf("the file has %v, want %q in each text", got, want)
		}
	})
}

// dirLister is an empty reader that lists a directory while it is read.
type dirLister struct {
	dir   string
	found []string
}

func (l *dirLister) Read([]byte) (int, error) {
	l.found, _ = filepath.Glob(filepath.Join(l.dir, "*"))
	return 0, io.EOF
}

func TestStartRemovesTemporaryFiles(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		isKept := map[string]bool{"silences.1234": true, ".silences.swp": true, ".node.json1234": true}
		for _, name := range []string{silencesFile, notificationLogFile, damagedSilencesFile, ReceiptFile} {
			during := &dirLister{dir: t.TempDir()}
			v.must(atomicfile.Copy(filepath.Join(during.dir, name), during))
			isKept[filepath.Base(during.found[0])] = false
		}
		for name := range isKept {
			v.must(os.WriteFile(v.path(name), nil, 0o600))
		}
		v.start()
		for name, want := range isKept {
			if got := exists(v.path(name)); got != want {
				t.Errorf("%s exists: %t, want %t", name, got, want)
			}
		}
	})
}
