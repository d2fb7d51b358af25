package testkit

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// CheckLinearizable updates the configuration and silences through all nodes of c, and fails the
// test if the history of these operations is not linearizable. Meanwhile, it calls injectFault
// repeatedly for the given duration, and then until enough operations have succeeded for a
// meaningful check. injectFault must undo its damage before it returns.
//
// The nodes must have fixed addresses. The config argument must be the text of their configuration
// version 1, and must not have a global section.
//
// A node serves reads from its local state, which may be stale. But once it has acknowledged a
// write, it has applied all earlier writes (I14). The check therefore models a read as a write
// followed by a GET.
func CheckLinearizable(t testing.TB, c *Cluster, config string, duration time.Duration, injectFault func()) {
	t.Helper()
	h := &history{begin: time.Now(), config: config}
	for _, n := range c.Nodes {
		h.nodes = append(h.nodes, n.Client)
	}
	var wg sync.WaitGroup
	var done atomic.Bool
	repeat := func(pause time.Duration, do func()) {
		wg.Go(func() {
			for ; !done.Load(); time.Sleep(rand.N(pause)) {
				do()
			}
		})
	}
	stop := func() { done.Store(true); wg.Wait() }
	defer stop() // in case injectFault ends the test
	var ids []string
	// Clients that pick a random node would all end up blocked on a suspended node. To keep making
	// progress, also add one dedicated client for each node.
	clients := []func() *Client{h.anyNode, h.anyNode}
	for _, n := range h.nodes {
		clients = append(clients, func() *Client { return n })
	}
	for _, node := range clients {
		s := futureSilence()
		s.ID = c.Nodes[0].MustSilence(t, s)
		ids = append(ids, s.ID)
		repeat(30*time.Millisecond, func() { h.changeSilence(node(), &s) })
	}
	c.AwaitAgreement(t, 10*time.Second)
	for _, n := range c.Nodes {
		anonymous, admin := n.Client, n.Admin // a restart replaces the node's fields
		repeat(100*time.Millisecond, func() { h.read(anonymous, ids) })
		repeat(300*time.Millisecond, func() { h.applyConfig(admin) })
	}
	faults := 0
	for end := time.Now().Add(duration); time.Now().Before(end) || !h.isMeaningful() && time.Since(end) < maxOvertime; faults++ {
		injectFault()
		time.Sleep(time.Second + rand.N(2*time.Second))
	}
	stop()
	c.AwaitAgreement(t, 30*time.Second)
	for _, n := range h.nodes {
		h.read(n, ids)
	}
	h.check(t, faults)
}

// maxOvertime limits how long CheckLinearizable waits for enough successful operations.
const maxOvertime = 3 * time.Minute

// futureSilence returns a daily silence that starts in two hours. A node without a quorum refuses to
// create or change a recurring silence, so a 200 response means that the write was committed.
func futureSilence() APISilence {
	s := NewSilence("a", "b", 3*time.Hour)
	s.StartsAt, s.Comment = s.StartsAt.Add(2*time.Hour), "0 "
	s.Annotations = map[string]string{"tocsin_repeat": "FREQ=DAILY"}
	return s
}

// register is the modeled state of one silence or of the configuration. rev is the configuration's
// version number, and is unused for silences.
type register struct{ value, rev int }

// operation is a request and its response.
type operation struct {
	key  string // the ID of a silence; empty for the configuration
	kind string // read, write, unknown (a write that may have been applied), unchanged or conflict
	base int    // the version that a write is based on, or 0
	register
}

// step reports whether the operation is possible in state r, and returns the state after it. It is
// the sequential specification that the history is checked against.
func (a operation) step(r register) (possible bool, next register) {
	baseMatches := a.base == 0 || a.base == r.rev
	switch {
	case a.kind == "read", a.kind == "unchanged":
		return a.register == r, r // an apply that changes nothing succeeds with any base, so that a retry does
	case a.kind == "conflict":
		return !baseMatches && a.value != r.value, r
	case a.key != "":
		return true, a.register
	case a.kind == "write":
		return baseMatches && a.rev == r.rev+1, a.register
	case baseMatches && a.value != r.value:
		return true, register{a.value, r.rev + 1}
	default:
		return true, r
	}
}

// history records the operations of all clients.
type history struct {
	begin  time.Time
	config string
	nodes  []*Client

	mu  sync.Mutex
	ops map[string][]porcupine.Operation
}

func (h *history) anyNode() *Client { return h.nodes[rand.N(len(h.nodes))] }

func (h *history) now() int64 { return int64(time.Since(h.begin)) }

func (h *history) add(callTime int64, a operation) {
	op := porcupine.Operation{Input: a, Call: callTime, Return: h.now()}
	if a.kind == "unknown" {
		op.Return = math.MaxInt32 * int64(time.Second)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ops == nil {
		h.ops = make(map[string][]porcupine.Operation)
	}
	h.ops[a.key] = append(h.ops[a.key], op)
}

// notWritten reports whether a write was definitely not applied.
func notWritten(r Response) bool {
	text := r.String()
	return strings.Contains(text, "connection refused") || strings.Contains(text, "nothing was written")
}

func (h *history) changeSilence(n *Client, s *APISilence) {
	a := operation{key: s.ID, kind: "write", register: register{value: leadingNumber(s.Comment) + 1}}
	s.Comment = fmt.Sprint(a.value, " ", strings.Repeat("x", 8<<10)) // large enough to trigger snapshots
	callTime := h.now()
	id, r := n.PutSilence(*s)
	if id != s.ID {
		a.kind = "unknown"
	}
	if !notWritten(r) {
		h.add(callTime, a)
	}
}

func leadingNumber(text string) int {
	word, _, _ := strings.Cut(text, " ")
	n, _ := strconv.Atoi(word)
	return n
}

const configPath = "/api/tocsin/v1/config"

var resolveTimeoutHours = regexp.MustCompile(`resolve_timeout: (\d)h`)

type version struct {
	Rev       int
	YAML      string
	Unchanged bool
}

// applyConfig applies one of four configurations. Half of the writes are conditional on the node's
// current version.
func (h *history) applyConfig(n *Client) {
	a := operation{kind: "unknown", register: register{value: 1 + rand.N(4)}}
	var v version
	if rand.N(2) == 0 && json.Unmarshal([]byte(n.Get(configPath).Body), &v) == nil {
		a.base = v.Rev
	}
	body, _ := json.Marshal(map[string]any{"yaml": fmt.Sprintf("global: {resolve_timeout: %dh}\n%s", a.value, h.config), "base_rev": a.base})
	callTime := h.now()
	r := n.Do(http.MethodPost, configPath, string(body), nil)
	v = version{}
	switch {
	case notWritten(r):
		return
	case r.Code == http.StatusConflict && a.base != 0:
		a.kind = "conflict"
	case r.Code == http.StatusOK && json.Unmarshal([]byte(r.Body), &v) == nil:
		a.kind, a.rev = map[bool]string{false: "write", true: "unchanged"}[v.Unchanged], v.Rev
	}
	h.add(callTime, a)
}

func (h *history) read(n *Client, ids []string) {
	callTime := h.now()
	if id, _ := n.PutSilence(futureSilence()); id == "" {
		return
	}
	for _, id := range ids {
		if s, err := n.Silence(id); err == nil {
			h.add(callTime, operation{key: id, kind: "read", register: register{value: leadingNumber(s.Comment)}})
		}
	}
	var v version
	if r := n.Get(configPath); r.Code == http.StatusOK && json.Unmarshal([]byte(r.Body), &v) == nil {
		a := operation{kind: "read", register: register{rev: v.Rev}}
		if m := resolveTimeoutHours.FindStringSubmatch(v.YAML); m != nil {
			a.value = leadingNumber(m[1])
		}
		h.add(callTime, a)
	}
}

// isMeaningful reports whether every register has enough successful operations.
func (h *history) isMeaningful() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, ops := range h.ops {
		if !hasEnough(countKinds(ops)) {
			return false
		}
	}
	return len(h.ops) > 0
}

func hasEnough(kinds map[string]int) bool { return kinds["read"] >= 10 && kinds["write"] >= 10 }

func countKinds(ops []porcupine.Operation) map[string]int {
	kinds := make(map[string]int)
	for _, op := range ops {
		kinds[op.Input.(operation).kind]++
	}
	return kinds
}

func (h *history) check(t testing.TB, faults int) {
	for key, ops := range h.ops {
		name := "silence " + key
		initial := register{}
		kinds := countKinds(ops)
		if key == "" {
			name, initial = "configuration", register{rev: 1}
		}
		model := porcupine.Model{
			Init:              func() any { return initial },
			Step:              func(state, in, _ any) (bool, any) { return in.(operation).step(state.(register)) },
			DescribeOperation: func(in, _ any) string { return fmt.Sprintf("%+v", in) },
		}
		result, info := porcupine.CheckOperationsVerbose(model, ops, time.Minute)
		t.Logf("%s after %d faults: %s, %v", name, faults, result, kinds)
		if !hasEnough(kinds) {
			t.Errorf("%s: too few successful operations for a meaningful check", name)
		}
		if result != porcupine.Ok {
			file := filepath.Join(t.ArtifactDir(), name+".html")
			t.Errorf("%s: history is not linearizable; with -artifacts see %s (%v)", name, file, porcupine.VisualizePath(model, info, file))
		}
	}
}
