// Package fsm is the replicated state machine: the configuration, the silences,
// the ledger of what receivers know, the nodes, the delivery history,
// the records that other packages keep here, the audit of what people changed.
// Commands go in by the log, and the same log makes the same state on every
// node.
//
// A batch of log entries is one transaction on the store: records, applied
// index and rolling hash are in it together or not at all. What the store says is
// the truth; a View in memory is made of it at Open, changed beside the
// transaction, and shown when the transaction is committed. Readers take the
// View and never a lock.
//
// The rules of the ledger are in the package ledger. What a person changes comes
// wrapped with who asked and with the words that the audit has for it. They are the
// proposer's, so that programs of two versions write the same row; a token makes one
// row of a repeated proposal.
//
// The package never looks at a clock, at chance, at the order of a map, at a
// regular expression or at a template; a test sees to that. What an entry of
// the log needs of these, its proposer put into it. It knows the store and the
// commands. It must not know Raft, peers, or who sends what.
//
// Invariants: I4, I5, I6, I8 are kept here, I14 (visible when acknowledged) by
// WaitApplied.
package fsm

import (
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/tidwall/btree"

	"tocsin/fsm/model"
)

// View is the state at one applied index. It never changes and needs no lock;
// it may be kept as long as one likes. What it hands out is shared: copy before
// changing.
type View struct {
	index, term uint64
	hash        uint64
	contentSum  uint64 // store.Tx.Checksum
	cluster     model.ClusterID
	minVersion  uint32
	silenceRev  uint64
	revFloor    uint64
	historySeq  uint64
	auditSeq    uint64
	recordRev   uint64

	config *model.ConfigVersion
	// configs are the versions that are kept, oldest first.
	configs  []configRef
	entries  *btree.BTreeG[*model.Entry]
	claimed  *btree.BTreeG[*model.Entry] // the entries with a live claim
	silences *btree.BTreeG[*model.Silence]
	// silenceLog is not part of the replicated state: it begins when the view is loaded.
	silenceLog *model.SilenceLog
	nodes      *btree.BTreeG[model.Node]
	records    *btree.BTreeG[*model.Record]
	// recent are the newest rows of the audit, oldest first.
	recent []auditRef
}

func newView() *View {
	o := btree.Options{NoLocks: true}
	byKey := func(a, b *model.Entry) bool { return a.Key.Compare(b.Key) < 0 }
	return &View{
		entries:    btree.NewBTreeGOptions(byKey, o),
		claimed:    btree.NewBTreeGOptions(byKey, o),
		silences:   btree.NewBTreeGOptions(func(a, b *model.Silence) bool { return a.ID < b.ID }, o),
		silenceLog: new(model.SilenceLog),
		nodes:      btree.NewBTreeGOptions(func(a, b model.Node) bool { return a.ID < b.ID }, o),
		records:    btree.NewBTreeGOptions(recordLess, o),
	}
}

// clone is a view that may be changed without v changing. Only the goroutine
// that applies may clone.
func (v *View) clone() *View {
	c := *v
	c.entries = v.entries.Copy()
	c.claimed = v.claimed.Copy()
	c.silences = v.silences.Copy()
	c.nodes = v.nodes.Copy()
	c.records = v.records.Copy()
	return &c
}

func (v *View) setEntry(e *model.Entry) {
	v.entries.Set(e)
	if e.Claim != nil {
		v.claimed.Set(e)
	} else {
		v.claimed.Delete(e)
	}
}

// Index is the log index up to which the state has applied.
func (v *View) Index() uint64 { return v.index }

// Term is the term of the entry at Index.
func (v *View) Term() uint64 { return v.term }

// StateHash is a rolling hash over every change up to Index: equal indexes have
// equal hashes on all nodes, or one of them is wrong (I5).
func (v *View) StateHash() uint64 { return v.hash }

// HistorySeq is the number of the last row of the delivery history.
func (v *View) HistorySeq() uint64 { return v.historySeq }

// Cluster is the cluster's name, empty before it is founded.
func (v *View) Cluster() model.ClusterID { return v.cluster }

// MinVersion is the lowest command version that every voter knows, 0 if nobody
// has said.
func (v *View) MinVersion() uint32 { return v.minVersion }

// Config is the active version of the configuration, nil before the first.
func (v *View) Config() *model.ConfigVersion { return v.config }

// Entry is the ledger's entry of a key.
func (v *View) Entry(key model.DeliveryKey) (*model.Entry, bool) {
	p := probes.Get().(*probe)
	defer probes.Put(p)
	p.entry.Key = key
	return v.entries.GetHint(&p.entry, &p.last)
}

// probe searches the ledger. A notification does that ten times, mostly for the key that it
// searched last.
type probe struct {
	entry model.Entry // has only a key; the tree needs it on the heap
	last  btree.PathHint
}

var probes = sync.Pool{New: func() any { return new(probe) }}

// Entries are all entries of the ledger, by key.
func (v *View) Entries() iter.Seq[*model.Entry] { return v.entries.Scan }

// EntryCount is how many entries the ledger has, ClaimCount how many of them
// are claimed.
func (v *View) EntryCount() int { return v.entries.Len() }

// ClaimCount is how many claims live.
func (v *View) ClaimCount() int { return v.claimed.Len() }

// Claims are the entries with a live claim, by key.
func (v *View) Claims() iter.Seq[*model.Entry] { return v.claimed.Scan }

// Silence is the silence of an ID.
func (v *View) Silence(id string) (*model.Silence, bool) {
	return v.silences.Get(&model.Silence{ID: id})
}

// Silences are all silences, expired ones included, by ID.
func (v *View) Silences() iter.Seq[*model.Silence] { return v.silences.Scan }

// SilenceCount is how many silences there are, expired ones included.
func (v *View) SilenceCount() int { return v.silences.Len() }

// SilenceRev is the log index of the last change of any silence: while it is
// the same, so are all of them.
func (v *View) SilenceRev() uint64 { return v.silenceRev }

// SilenceLog lists the latest writes of silences.
func (v *View) SilenceLog() *model.SilenceLog { return v.silenceLog }

// Node is the record of a node.
func (v *View) Node(id model.NodeID) (model.Node, bool) {
	return v.nodes.Get(model.Node{ID: id})
}

// Nodes are the records of all nodes, by ID.
func (v *View) Nodes() iter.Seq[model.Node] { return v.nodes.Scan }

// Change says what a batch, or a restore, changed.
type Change struct {
	// Index is the applied index after it.
	Index uint64
	// Config, Silences, Nodes and Records say which of them changed.
	Config, Silences, Nodes, Records bool
	// Keys are the ledger entries that changed, ascending.
	Keys []model.DeliveryKey
	// Restored: a snapshot took the place of everything. All of the above are
	// set, and Keys are those of before and after.
	Restored bool
}

// watch tells those who wait that the state has moved. The zero value must be
// opened.
type watch struct {
	mu        sync.Mutex
	next      chan struct{} // closed at the next change; guarded by mu
	closed    bool          // guarded by mu
	number    int           // of the last observer; guarded by mu
	observers map[int]func(Change)
}

func (w *watch) open() {
	w.next = make(chan struct{})
	w.observers = map[int]func(Change){}
}

// moved is closed at the next change, or when the machine closes.
func (w *watch) moved() (<-chan struct{}, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil, ErrClosed
	}
	return w.next, nil
}

func (w *watch) wake(c Change) {
	w.mu.Lock()
	if !w.closed {
		close(w.next)
		w.next = make(chan struct{})
	}
	numbers := slices.Sorted(maps.Keys(w.observers))
	calls := make([]func(Change), len(numbers))
	for i, n := range numbers {
		calls[i] = w.observers[n]
	}
	w.mu.Unlock()
	for _, call := range calls {
		call(c)
	}
}

func (w *watch) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed {
		w.closed = true
		close(w.next)
	}
}

// Observe calls fn after each change is visible in View: in order, from the
// goroutine that applies. fn must not block and must not apply. After cancel
// returns, a call that had begun may still be under way.
func (m *Machine) Observe(fn func(Change)) (cancel func()) {
	w := &m.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.number++
	n := w.number
	w.observers[n] = fn
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.observers, n)
	}
}
