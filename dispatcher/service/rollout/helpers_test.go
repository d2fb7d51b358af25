package rollout

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
	"tocsin/store"
)

const (
	firstYAML  = "route: {receiver: a}\nreceivers: [{name: a}]\n"
	secondYAML = "route: {receiver: b}\nreceivers: [{name: b}]\n"
	thirdYAML  = "route: {receiver: c}\nreceivers: [{name: c}]\n"
)

// testNode runs a Manager on a real state machine, and fakes its Cluster, Peers and Dispatcher.
// It needs a synctest bubble.
type testNode struct {
	t       *testing.T
	manager *Manager
	log     *fsmtest.Log
	local   *store.Local
	file    string
	ready   chan struct{}
	stop    func()
	running atomic.Bool

	// extensions is the value of --config.extensions-file at the next start.
	extensions string
	// objections is the response of the other voters.
	objections []model.Objection
	// voterDir, if set, holds the secrets of another voter, which then checks each version. votes counts
	// those checks.
	voterDir string
	votes    atomic.Int64
	// deployedFiles is the value of Options.DeployedFiles at the next start.
	deployedFiles bool
	// others are the other members of the cluster. By default, the node is the only member.
	others atomic.Pointer[[]member]
	// logs holds the Manager's log.
	logs lockedBuffer

	applied    []uint64            // versions passed to Apply
	retried    []model.DeliveryKey // integrations passed to RetryNow
	renumbered uint64              // last version passed to Renumber
	announced  uint64              // last version passed to ConfigLoaded
}

// lockedBuffer collects text from several goroutines.
type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// take returns the text since the last call.
func (b *lockedBuffer) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.text.Reset()
	return b.text.String()
}

func (b *lockedBuffer) contains(text string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Contains(b.text.String(), text)
}

// member is another node of a testNode's cluster.
type member interface {
	// reportFiles describes the member's files, or false if it does not respond.
	reportFiles() (model.MemberFiles, bool)
}

// fakeMember is a member with a fixed main file.
type fakeMember struct {
	yaml string
	// startedWith is the main file at the member's start. It is empty for a release that doesn't report it.
	startedWith string
	down        atomic.Bool
}

func memberWith(yaml string) *fakeMember { return &fakeMember{yaml: yaml} }

func memberDown() *fakeMember {
	m := memberWith(firstYAML)
	m.down.Store(true)
	return m
}

func (m *fakeMember) reportFiles() (model.MemberFiles, bool) {
	report := model.MemberFiles{ConfigFileSums: settingsSums(&model.ConfigVersion{YAML: []byte(m.yaml)})}
	if m.startedWith != "" {
		report.AtStart = settingsSums(&model.ConfigVersion{YAML: []byte(m.startedWith)})
	}
	return report, !m.down.Load()
}

// newTestNode starts a member of a cluster, with yaml in its configuration file.
func newTestNode(t *testing.T, yaml string) *testNode {
	t.Helper()
	n := newStandaloneNode(t, yaml)
	n.bootstrap()
	return n
}

// newStandaloneNode starts a node without a cluster.
func newStandaloneNode(t *testing.T, yaml string) *testNode {
	t.Helper()
	return newNodeOn(t, fsmtest.NewLog(t), yaml)
}

// newNodeOn starts a node that uses the state machine of log.
func newNodeOn(t *testing.T, log *fsmtest.Log, yaml string) *testNode {
	t.Helper()
	n := newStoppedNode(t, log)
	n.write(yaml)
	n.start()
	return n
}

// newStoppedNode returns a node that has no files yet.
func newStoppedNode(t *testing.T, log *fsmtest.Log) *testNode {
	t.Helper()
	dir := t.TempDir()
	local, err := store.OpenLocal(filepath.Join(dir, "local.db"), store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{t: t, log: log, local: local, file: filepath.Join(dir, "alertmanager.yml"), ready: make(chan struct{})}
	n.stop = func() {}
	n.setOthers()
	t.Cleanup(func() {
		n.stop()
		local.Close()
	})
	return n
}

// start runs a new Manager, as after a restart.
func (n *testNode) start() {
	files := config.Paths{Main: n.file, Extensions: n.extensions}
	n.manager = New(Options{
		Files: files, Load: files.Options(config.Options{}), Candidate: new(Candidate), DeployedFiles: n.deployedFiles,
		Machine: n.log.Machine, Proposer: n, Cluster: n, Peers: n, Dispatcher: n, Marks: n.local,
		Logger: slog.New(slog.NewTextHandler(io.MultiWriter(n.t.Output(), &n.logs), nil)),
	})
	ctx, cancel := context.WithCancel(n.t.Context())
	imported := make(chan struct{})
	close(imported)
	var wg sync.WaitGroup
	n.running.Store(true)
	wg.Go(func() { n.manager.Run(ctx, imported) })
	n.stop = func() {
		n.running.Store(false)
		cancel()
		wg.Wait()
	}
	synctest.Wait()
}

// replace restarts the node without its local data, as on a new machine.
func (n *testNode) replace() {
	n.stop()
	for _, name := range []string{config.MainFile, config.ExtensionsFile} {
		if err := n.local.SetConfigFileMark(name, model.ConfigFileMark{}); err != nil {
			n.t.Fatal(err)
		}
	}
	n.start()
}

func (n *testNode) bootstrap() {
	n.t.Helper()
	n.log.Bootstrap("test")
	close(n.ready)
	synctest.Wait()
}

func (n *testNode) write(yaml string) {
	n.t.Helper()
	if err := os.WriteFile(n.file, []byte(yaml), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) writeExtensions(text string) {
	n.t.Helper()
	if err := os.WriteFile(n.extensionsFile(), []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) extensionsFile() string {
	return filepath.Join(filepath.Dir(n.file), config.ExtensionsFile)
}

func (n *testNode) reportFiles() (model.MemberFiles, bool) {
	return ReportFiles(config.Paths{Main: n.file}, n.local), n.running.Load()
}

func (n *testNode) setOthers(others ...member) { n.others.Store(&others) }

func (n *testNode) reload() error {
	_, err := n.manager.Reload(n.t.Context(), model.Actor{})
	return err
}

// applyElsewhere makes yaml the active version, as if another node had proposed it.
func (n *testNode) applyElsewhere(yaml string) {
	n.t.Helper()
	v := model.ConfigVersion{YAML: []byte(yaml)}
	n.log.MustApply(command.PutConfig{Token: newToken(), Version: *v.Texts()})
}

func (n *testNode) expectApplied(revs ...uint64) {
	n.t.Helper()
	synctest.Wait()
	if !slices.Equal(n.applied, revs) {
		n.t.Fatalf("the dispatcher was given versions %v, want %v", n.applied, revs)
	}
}

func (n *testNode) expectActive(rev uint64, yaml string) {
	n.t.Helper()
	if got := n.manager.active(); got.Rev != rev || string(got.YAML) != yaml {
		n.t.Errorf("version %d is active:\n%s\nwant version %d:\n%s", got.Rev, got.YAML, rev, yaml)
	}
}

func (n *testNode) expectDiffers(want float64) {
	n.t.Helper()
	if got := testutil.ToFloat64(n.manager.metrics.fileDiffers); got != want {
		n.t.Errorf("tocsin_config_file_differs is %v, want %v", got, want)
	}
}

func (n *testNode) expectReloadSuccessful(want float64) {
	n.t.Helper()
	synctest.Wait()
	if got := testutil.ToFloat64(n.manager.metrics.success); got != want {
		n.t.Errorf("alertmanager_config_last_reload_successful is %v, want %v", got, want)
	}
	if got := n.manager.FailedReload(); got != nil && want == 1 {
		n.t.Errorf("FailedReload() = %v, want none", got)
	}
}

// expectFailure checks that the metric shows a failed reload, and that its description contains text.
func (n *testNode) expectFailure(text string) {
	n.t.Helper()
	n.expectReloadSuccessful(0)
	if got := n.manager.FailedReload(); got == nil || !strings.Contains(got.Problem, text) {
		n.t.Errorf("FailedReload() = %v, want %q", got, text)
	}
}

func (n *testNode) restart() {
	n.stop()
	n.start()
}

func (n *testNode) Propose(ctx context.Context, actor model.Actor, cmds ...command.Command) ([]command.Result, error) {
	return n.log.ProposeAs(ctx, actor, cmds...)
}

func (*testNode) CatchUp(context.Context) error { return nil }
func (*testNode) Name() string                  { return "test" }
func (*testNode) Now() time.Time                { return time.Now() }
func (n *testNode) Ready() <-chan struct{}      { return n.ready }
func (*testNode) Quorum() model.Quorum          { return model.Quorum{Voters: 1} }
func (*testNode) SetLacksFile(bool)             {}
func (n *testNode) ConfigLoaded(rev uint64)     { n.announced = rev }
func (n *testNode) Renumber(c *config.Config)   { n.renumbered = c.Rev }

func (n *testNode) AskVoters(ctx context.Context, request []byte) []model.Objection {
	if n.voterDir == "" {
		return n.objections
	}
	n.votes.Add(1)
	reason, err := Vote(ctx, config.Options{BaseDir: n.voterDir, Active: n.manager.Active}, new(Candidate), request)
	if reason == nil && err == nil {
		return nil
	}
	return []model.Objection{{Node: "voter", Reason: reason, Err: err}}
}

func (n *testNode) ConfigFilesOfMembers(context.Context) (files []model.MemberFiles, members int) {
	others := *n.others.Load()
	for _, other := range others {
		if sums, responds := other.reportFiles(); responds {
			files = append(files, sums)
		}
	}
	return files, 1 + len(others)
}

func (n *testNode) RetryNow(keys []model.DeliveryKey) { n.retried = append(n.retried, keys...) }

func (n *testNode) Apply(c *config.Config) error {
	n.applied = append(n.applied, c.Rev)
	return nil
}
