package fsm

import (
	"iter"
	"sync"

	"github.com/tidwall/btree"

	"tocsin/fsm/model"
)

// View is the state at one applied index. It is immutable, so it is safe for concurrent use and may
// be kept indefinitely. The values that it returns are shared and must not be modified.
type View struct {
	index, term uint64
	hash        uint64
	contentSum  uint64 // store.Tx.Checksum
	cluster     model.ClusterID
	minVersion  uint32
	silenceRev  uint64
	revFloor    uint64
	historySeq  uint64
	historyLen  uint64 // store.Tx.CountDeliveries
	auditSeq    uint64
	recordRev   uint64

	config *model.ConfigVersion
	// configs lists the retained versions, oldest first.
	configs  []configRef
	entries  *btree.BTreeG[*model.Entry]
	claimed  *btree.BTreeG[*model.Entry] // the entries with a live claim
	silences *btree.BTreeG[*model.Silence]
	// silenceLog is not replicated. It starts empty when the view is loaded.
	silenceLog *model.SilenceLog
	nodes      *btree.BTreeG[model.Node]
	records    *btree.BTreeG[*model.Record]
	// recentAudit lists the newest audit entries, oldest first.
	recentAudit []auditRef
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

// clone returns a copy of v that may be modified. The caller must hold Machine.applyMu.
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

// Index returns the index of the last applied log entry.
func (v *View) Index() uint64 { return v.index }

// Term returns the term of the entry at Index.
func (v *View) Term() uint64 { return v.term }

// StateHash returns a rolling hash of every change up to Index. All nodes have the same hash at the
// same index (I5).
func (v *View) StateHash() uint64 { return v.hash }

// HistorySeq returns the sequence number of the newest entry in the delivery history.
func (v *View) HistorySeq() uint64 { return v.historySeq }

// Cluster returns the cluster ID, which is empty before the bootstrap.
func (v *View) Cluster() model.ClusterID { return v.cluster }

// MinVersion returns the command version that every voter is known to support, or 0 if none has
// been recorded.
func (v *View) MinVersion() uint32 { return v.minVersion }

// Config returns the active configuration version, or nil if there is none.
func (v *View) Config() *model.ConfigVersion { return v.config }

// FirstGen returns the generation with which a new ledger entry starts.
func (v *View) FirstGen() uint64 { return v.revFloor }

// Entry returns the ledger entry for key.
func (v *View) Entry(key model.DeliveryKey) (*model.Entry, bool) {
	p := searchKeys.Get().(*searchKey)
	defer searchKeys.Put(p)
	p.entry.Key = key
	return v.entries.GetHint(&p.entry, &p.last)
}

// searchKey is a reusable key for lookups in the tree of entries. One notification looks up the
// same key about ten times, so the path hint from the previous lookup is usually right.
type searchKey struct {
	entry model.Entry // only Key is set; pooled because passing it to the tree would allocate
	last  btree.PathHint
}

var searchKeys = sync.Pool{New: func() any { return new(searchKey) }}

// Entries returns all ledger entries, sorted by key.
func (v *View) Entries() iter.Seq[*model.Entry] { return v.entries.Scan }

// EntryCount returns the number of ledger entries.
func (v *View) EntryCount() int { return v.entries.Len() }

// ClaimCount returns the number of live claims.
func (v *View) ClaimCount() int { return v.claimed.Len() }

// Claims returns the entries with a live claim, sorted by key.
func (v *View) Claims() iter.Seq[*model.Entry] { return v.claimed.Scan }

// Silence returns the silence with the given ID.
func (v *View) Silence(id string) (*model.Silence, bool) {
	return v.silences.Get(&model.Silence{ID: id})
}

// Silences returns all silences, including expired ones, sorted by ID.
func (v *View) Silences() iter.Seq[*model.Silence] { return v.silences.Scan }

// SilenceCount returns the number of silences, including expired ones.
func (v *View) SilenceCount() int { return v.silences.Len() }

// SilenceRev returns the log index of the last change to any silence.
func (v *View) SilenceRev() uint64 { return v.silenceRev }

// SilenceLog returns the log of recent silence writes.
func (v *View) SilenceLog() *model.SilenceLog { return v.silenceLog }

// Node returns the record of the given member.
func (v *View) Node(id model.NodeID) (model.Node, bool) {
	return v.nodes.Get(model.Node{ID: id})
}

// Nodes returns the records of all members, sorted by ID.
func (v *View) Nodes() iter.Seq[model.Node] { return v.nodes.Scan }
