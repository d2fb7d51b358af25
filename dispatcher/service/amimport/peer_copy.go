package amimport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/alertmanager/cluster/clusterpb"
	"github.com/prometheus/alertmanager/nflog/nflogpb"
	"github.com/prometheus/alertmanager/silence/silencepb"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"tocsin/fsm/model"
)

// Keys of the parts of Alertmanager's gossip state. Each part has the format of the matching file.
const (
	silencesPart        = "sil"
	notificationLogPart = "nfl"
)

// Limits on a peerCopy.
const (
	maxCopyBytes   = 32 << 20
	maxCopyRecords = 200_000
)

var errCopyTooLarge = fmt.Errorf("the peers have more than %d records or %d MiB of data", maxCopyRecords, maxCopyBytes>>20)

// peerCopy holds the newest version of each record that any peer has had. It never drops a record,
// because a peer that has just restarted may be empty. It is safe for concurrent use.
type peerCopy struct {
	mu      sync.Mutex
	records map[recordKey]copiedRecord
	size    int
	changed bool
}

// recordKey identifies a record by the name of its file, and by its name within the file.
type recordKey struct{ file, name string }

type copiedRecord struct {
	updated model.Millis
	encoded []byte
}

// addGossipState adds the silences and notifications in an Alertmanager's gossip state.
func (c *peerCopy) addGossipState(encoded []byte) error {
	var state clusterpb.FullState
	if err := proto.Unmarshal(encoded, &state); err != nil {
		return fmt.Errorf("decode the gossip state: %w", err)
	}
	var readErr, addErr error
	for _, part := range state.Parts {
		switch in := bytes.NewReader(part.Data); part.Key {
		case silencesPart:
			readErr = forEachSilence(in, func(m *silencepb.MeshSilence) {
				addErr = cmp.Or(addErr, c.addSilence(m))
			})
		case notificationLogPart:
			readErr = forEachRecord(in, func() *nflogpb.MeshEntry { return new(nflogpb.MeshEntry) }, func(m *nflogpb.MeshEntry) {
				addErr = cmp.Or(addErr, c.add(recordKey{notificationLogFile, nameOf(m.Entry)}, millis(m.Entry.GetTimestamp()), m))
			})
		}
		if err := errors.Join(readErr, addErr); err != nil {
			return err
		}
	}
	return nil
}

func (c *peerCopy) addSilence(m *silencepb.MeshSilence) error {
	return c.add(recordKey{silencesFile, m.Silence.GetId()}, millis(m.Silence.GetUpdatedAt()), m)
}

// add stores m, unless the copy has a version that is at least as recent.
func (c *peerCopy) add(key recordKey, updated model.Millis, m proto.Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	old, exists := c.records[key]
	if exists && old.updated >= updated {
		return nil
	}
	var encoded bytes.Buffer
	if _, err := protodelim.MarshalTo(&encoded, m); err != nil {
		return fmt.Errorf("encode a record: %w", err)
	}
	size := c.size + encoded.Len() - len(old.encoded)
	if size > maxCopyBytes || !exists && len(c.records) >= maxCopyRecords {
		return errCopyTooLarge
	}
	if c.records == nil {
		c.records = make(map[recordKey]copiedRecord)
	}
	c.records[key] = copiedRecord{updated, encoded.Bytes()}
	c.size = size
	c.changed = true
	return nil
}

// takeChanged returns the copy in the form of Alertmanager's files, or nil if the copy has not changed
// since the last call. It always returns the size of the copy in bytes.
func (c *peerCopy) takeChanged() (files map[string][]byte, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.changed {
		return nil, c.size
	}
	c.changed = false
	files = make(map[string][]byte)
	for _, key := range slices.SortedFunc(maps.Keys(c.records), func(a, b recordKey) int { return strings.Compare(a.name, b.name) }) {
		files[key.file] = append(files[key.file], c.records[key].encoded...)
	}
	return files, c.size
}
