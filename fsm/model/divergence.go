package model

import (
	"fmt"
	"slices"
	"strings"
)

// Divergence reports members whose states differ at the same log index.
type Divergence struct {
	// Index is the log index at which the states were compared.
	Index uint64 `json:"index"`
	// Majority is set if most members have the same state. Nodes then lists the members that differ
	// from the majority. Otherwise the correct state is unknown, and Nodes lists all compared
	// members.
	Majority bool           `json:"majority"`
	Nodes    []ComparedNode `json:"nodes"`
	// Problem and Repair are human-readable sentences without a final period.
	Problem string `json:"problem"`
	Repair  string `json:"repair"`
}

// ComparedNode is a member with the checksum of its state, in 16 hexadecimal digits.
type ComparedNode struct {
	ID       NodeID `json:"id"`
	Name     string `json:"name"`
	Checksum string `json:"checksum"`
}

// FindDivergence compares the checksums that some members had at one log index, and returns nil if
// they are equal. A majority is determined from clusterSize, which includes the members that were
// not compared.
func FindDivergence(index uint64, compared []ComparedNode, clusterSize int) *Divergence {
	counts := make(map[string]int)
	for _, n := range compared {
		counts[n.Checksum]++
	}
	if len(counts) < 2 {
		return nil
	}
	d := &Divergence{Index: index}
	var names []string
	for _, n := range compared {
		if counts[n.Checksum] > clusterSize/2 {
			d.Majority = true
		} else {
			d.Nodes = append(d.Nodes, n)
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	list := strings.Join(names, ", ")
	if d.Majority {
		d.Problem = fmt.Sprintf("the state of %s differs from the majority's: "+
			"silences, configuration or the notification log may be wrong there", list)
		d.Repair = fmt.Sprintf("stop %s, and start it with an empty data directory and `--cluster.peer`; "+
			"see \"Repair a node whose state differs\" in `tocsin help recover`", list)
	} else {
		d.Problem = fmt.Sprintf("the states of %s differ, and no majority agrees, so it is not known which is right", list)
		d.Repair = "start all members that are down; " +
			"if there is still no majority, choose the state to keep as \"Repair a node whose state differs\" in `tocsin help recover` describes"
	}
	return d
}

// Includes reports whether a node is among d.Nodes. d may be nil.
func (d *Divergence) Includes(id NodeID) bool {
	return d != nil && slices.ContainsFunc(d.Nodes, func(n ComparedNode) bool { return n.ID == id })
}

// IsOutvoted reports whether a node's state differs from that of a majority. d may be nil.
func (d *Divergence) IsOutvoted(id NodeID) bool { return d.Includes(id) && d.Majority }
