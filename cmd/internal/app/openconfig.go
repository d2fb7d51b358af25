package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"tocsin/cluster"
	"tocsin/cluster/datadir"
	"tocsin/dispatcher/amimport"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// checkFirst looks at the configuration file of a node that has no other
// configuration: it pages by that file until it has a cluster, or founds one with it.
// The files that it names must be there, as for any version that is proposed. A node
// that was a member gets the cluster's version back from its log or from the others.
func (n *Node) checkFirst() error {
	s := &n.opts.Settings
	n.loadGuard = openLoadGuard(s.DataDir, n.opts.Logger)
	n.load = n.loadOptions()
	if n.machine.View().Config() != nil || datadir.WasMember(s.DataDir) || n.join.previousConfig() != nil {
		return nil
	}
	if _, err := readNewConfig(s.ConfigFile, nil, n.load, n.opts.Logger); err != nil {
		return fmt.Errorf("--config.file=%s cannot be the first configuration of this node:\n%w", s.ConfigFile, err)
	}
	return nil
}

// dropEmptyPeers leaves out what a template without a value makes of
// --cluster.peer. A new node that would be left without any is not taken for the
// first of a cluster.
func (o *Options) dropEmptyPeers() error {
	given := o.Settings.Cluster.Peers
	peers := slices.DeleteFunc(slices.Clone(given), func(p string) bool { return p == "" })
	if len(peers) == len(given) {
		return nil
	}
	if len(peers) == 0 && !hasLog(o.Settings.DataDir) {
		return errors.New("--cluster.peer is empty: give HOST:PORT of another node's cluster address, or leave the flag out on the node that founds the cluster")
	}
	o.Logger.Warn("--cluster.peer was given without a value; it is left out", "peers", peers)
	o.Settings.Cluster.Peers = peers
	return nil
}

// hasLog reports whether the node took part in a cluster before.
func hasLog(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, "raft"))
	return err == nil && len(entries) > 0
}

// openConfigs follows the cluster's configuration.
func (n *Node) openConfigs() error {
	n.configs = newConfigs(configOptions{
		File:     n.opts.Settings.ConfigFile,
		Machine:  n.machine,
		Propose:  n.propose,
		CatchUp:  n.catchUp,
		Ballot:   ballots{n}.ballot,
		Ready:    n.cluster.Ready(),
		First:    n.importer().Start,
		Compared: func() bool { return n.cluster.Peers.Quorum().Voters > 1 },
		Now:      n.cluster.Now,
		Apply:    n.applyConfig,
		Renumber: n.dispatch.SetConfigRev,
		Announce: n.cluster.Peers.ConfigLoaded,
		Previous: n.join.previousConfig(),
		Said:     n.local,
		Load:     n.load,
		Guard:    n.loadGuard,
		Author:   "file of " + n.cluster.Name(),
		Logger:   n.opts.Logger,
	}, newConfigMetrics(n.opts.Registerer))
	if starts := n.dispatch.StartDelayEnd(); !starts.IsZero() {
		n.opts.Logger.Info(reporter{n}.delayed(starts))
	}
	n.background("configuration", closeFile, n.configs.run)
	n.background("the look at the history", closeFile, func(ctx context.Context) error { return n.unreached.follow(ctx, examiner{n}.failing) })
	n.background("the word on a missing cluster", closeFile, reporter{n}.sayWithoutCluster)
	return nil
}

// importer returns the importer for an Alertmanager's files in the data directory.
func (n *Node) importer() *amimport.Importer {
	s := &n.opts.Settings
	return amimport.New(amimport.Options{
		DataDir: s.DataDir, Retention: s.Retention, ConfigFile: s.ConfigFile, Load: n.load,
		Machine: n.machine, Proposer: n.cluster.Raft, Overlays: n.cluster.Offline, Ready: n.cluster.Ready(),
		Inherited: &n.inherited, Now: n.opts.Now, Logger: n.opts.Logger,
	})
}

func (n *Node) loadOptions() config.Options {
	return config.Options{
		BaseDir:     filepath.Dir(n.opts.Settings.ConfigFile),
		ExternalURL: n.external,
		Active:      func() *model.ConfigVersion { return n.machine.View().Config() },
		LeaveOut:    n.loadGuard.leaveOut,
		OwnURL:      ownURL(n.external, n.listeners),
		Logger:      n.opts.Logger,
		Dial:        n.opts.Replace.ReceiverDial,
		Metrics:     notify.NewMetrics(notify.MetricsOptions{Registerer: n.opts.Registerer, ReceiverNames: n.opts.Features.EnableReceiverNamesInMetrics()}),
	}
}

// ballots are what the nodes say of a version of the configuration before it is proposed.
type ballots struct{ *Node }

// objectTo is this node's answer to another one that is about to propose a
// version of the configuration: an error if this node could not load it, for
// want of a file that only others have, say. Nothing is kept of it (I13).
func (b ballots) objectTo(ctx context.Context, body []byte) error {
	var v model.ConfigVersion
	if err := wire.Decode(body, &v); err != nil {
		return errors.New("the version cannot be read; do the nodes run the same program?")
	}
	problems := config.CheckVersionContext(ctx, proposedName, &v, withFiles(b.load))
	if len(problems) == 0 {
		return nil
	}
	text, err := json.Marshal(problems)
	return errors.New(cmp.Or(string(text), fmt.Sprint(err)))
}

// withFiles are the options for a version that is only proposed: the files that
// it names must be there.
func withFiles(load config.Options) config.Options {
	load.NeedFiles = true
	return load
}

// ballot asks the other voters whether they can load a version. Error:
// *config.InvalidError, naming the first node that cannot and why.
func (b ballots) ballot(ctx context.Context, v *model.ConfigVersion) error {
	return invalidFor(b.cluster.AskVoters(ctx, wire.Encode(v)))
}

func invalidFor(objections []cluster.Objection) error {
	if len(objections) == 0 {
		return nil
	}
	first := invalidOf(objections[0])
	return &first
}

// invalidOf is what another voter said of a version.
func invalidOf(o cluster.Objection) config.InvalidError {
	invalid := config.InvalidError{Node: o.Name}
	if json.Unmarshal([]byte(o.Text), &invalid.Problems) != nil || len(invalid.Problems) == 0 {
		invalid.Problems = config.Problems{{File: proposedName, Message: o.Text}}
	}
	return invalid
}

// spelledOut is err with its problems in its text, for the log and for
// POST /-/reload. file is the name of the file that was proposed.
func spelledOut(err error, file string) error {
	var invalid *config.InvalidError
	if !errors.As(err, &invalid) {
		return err
	}
	text := err.Error()
	for _, p := range invalid.Problems {
		if p.File == proposedName {
			p.File = file
		}
		text += fmt.Sprintf("\n%s:%d:%d: %s", p.File, p.Line, p.Column, p.Message)
	}
	return errors.New(text)
}
