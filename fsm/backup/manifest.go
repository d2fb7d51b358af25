package backup

import (
	"encoding/json"
	"fmt"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// formatVersion is the version of the archive layout and the manifest.
const formatVersion = 1

// The parts of an archive, in order.
const (
	partManifest = "manifest.json"
	partState    = "state.snap"
	partSums     = "SHA256SUMS"
)

// Size limits of the parts that are read into memory.
const (
	maxManifestBytes = 1 << 20
	maxSumsBytes     = 64 << 10
)

// Manifest describes the content of a backup. It contains no secrets.
type Manifest struct {
	Format  int       `json:"format"`
	Version string    `json:"tocsin_version"`
	Created time.Time `json:"created"`
	// Node is the name of the node that created the backup.
	Node    string          `json:"node,omitempty"`
	Cluster model.ClusterID `json:"cluster_id"`
	Index   uint64          `json:"index"`
	Term    uint64          `json:"term"`
	// StateHash is the rolling hash at Index, as 16 hexadecimal digits.
	StateHash string `json:"state_hash"`
	// Schema is the schema version of the state. Commands is the cluster's minimum command version.
	Schema   uint16 `json:"schema"`
	Commands uint32 `json:"command_version"`
	// ConfigRev is the active configuration version, or 0.
	ConfigRev uint64            `json:"config_version"`
	Claims    uint64            `json:"live_claims"`
	Counts    map[string]uint64 `json:"counts"`
	Parts     []Part            `json:"parts"`
}

// Part describes one file in the archive.
type Part struct {
	Name   string `json:"name"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

// Origin holds the fields of a manifest that do not come from the state.
type Origin struct {
	// Version is the Tocsin release. Node is the name of the node that creates the backup.
	Version, Node string
	Created       time.Time
}

func newManifest(s *store.Summary, origin Origin) Manifest {
	m := Manifest{Format: formatVersion, Version: origin.Version, Node: origin.Node, Created: origin.Created.UTC().Truncate(time.Millisecond)}
	m.describe(s)
	return m
}

// describe fills in the fields that are derived from the state.
func (m *Manifest) describe(s *store.Summary) {
	m.Cluster = s.Meta.Cluster
	m.Index = s.Meta.Index
	m.Term = s.Meta.Term
	m.StateHash = fmt.Sprintf("%016x", s.Meta.Hash)
	m.Schema, m.Commands = s.Header.Schema, s.Meta.MinVersion
	m.ConfigRev, m.Claims = s.ConfigRev, s.Claims
	m.Counts = make(map[string]uint64)
	for name, n := range s.Counts {
		if name != "state" {
			m.Counts[name] = n
		}
	}
	m.Parts = []Part{{Name: partState, Bytes: s.Bytes, SHA256: fmt.Sprintf("%x", s.Sum)}}
}

// firstMismatch returns the name of the first manifest field that disagrees with the summary of the
// state. It returns "" if all fields agree.
func (m *Manifest) firstMismatch(s *store.Summary) string {
	var want Manifest
	want.describe(s)
	for _, f := range []struct {
		name       string
		have, want any
	}{
		{"cluster ID", m.Cluster, want.Cluster},
		{"index", m.Index, want.Index},
		{"term", m.Term, want.Term},
		{"state hash", m.StateHash, want.StateHash},
		{"schema", m.Schema, want.Schema},
		{"command version", m.Commands, want.Commands},
		{"config version", m.ConfigRev, want.ConfigRev},
		{"number of claims", m.Claims, want.Claims},
		{"length or checksum of the state", fmt.Sprint(m.Parts), fmt.Sprint(want.Parts)},
		{"counts", fmt.Sprint(m.Counts), fmt.Sprint(want.Counts)},
	} {
		if f.have != f.want {
			return f.name
		}
	}
	return ""
}

// parseManifest decodes a manifest, and rejects a backup that this release cannot restore.
func parseManifest(b []byte) (Manifest, error) {
	// Decode only the format version first, because a newer format may have changed any other
	// field.
	var header struct {
		Format  int    `json:"format"`
		Version string `json:"tocsin_version"`
	}
	if err := json.Unmarshal(b, &header); err != nil || header.Format < 1 {
		return Manifest{}, fmt.Errorf("%w: its manifest cannot be read", ErrDamaged)
	}
	if header.Format > formatVersion {
		return Manifest{}, fmt.Errorf("%w: by %s, in format %d; this release supports up to %d",
			ErrTooNew, header.Version, header.Format, formatVersion)
	}
	var m Manifest
	if err := json.Unmarshal(b, &m); err != nil {
		return Manifest{}, fmt.Errorf("%w: its manifest cannot be read: %w", ErrDamaged, err)
	}
	switch {
	case m.Schema > store.Schema:
		return Manifest{}, fmt.Errorf("%w: by %s, with schema %d; this release supports up to %d", ErrTooNew, m.Version, m.Schema, store.Schema)
	case m.Commands > command.Version:
		return Manifest{}, fmt.Errorf("%w: by %s, with command version %d; this release supports up to %d",
			ErrTooNew, m.Version, m.Commands, command.Version)
	case len(m.Parts) != 1 || m.Parts[0].Name != partState || m.Parts[0].Bytes < 0:
		return Manifest{}, fmt.Errorf("%w: its manifest does not list the expected parts", ErrDamaged)
	}
	return m, nil
}
